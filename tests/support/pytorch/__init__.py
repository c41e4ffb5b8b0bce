"""PyTorch as the reference for the torch engine."""
