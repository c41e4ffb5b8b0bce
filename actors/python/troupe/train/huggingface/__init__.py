"""Connects the libraries of Hugging Face to a training."""
