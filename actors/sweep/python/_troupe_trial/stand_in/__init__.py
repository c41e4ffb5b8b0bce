"""Provides `import wandb` in an interpreter that does not have the package. `modules` is the entry point."""
