"""The operations of the Python worker of Troupe data pipelines."""
