"""Records the interface of a release, and compares a build with it. See ../README.md."""
