"""The worker of an App or a Django project, and crash recovery."""
