"""A database backend that fetches the login of each connection."""
