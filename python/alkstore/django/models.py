"""Empty. Django only sends `pre_migrate` to apps that have a models module."""
