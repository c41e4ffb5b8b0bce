"""Runs a model in Python for a gateway. The protocol is described in process/model_process.h."""
