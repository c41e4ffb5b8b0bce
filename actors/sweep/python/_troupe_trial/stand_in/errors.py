"""The exceptions that scripts and libraries catch."""


class Error(Exception):
    pass


class CommError(Error):
    pass


class ConfigError(Error):
    pass


class UsageError(Error):
    pass
