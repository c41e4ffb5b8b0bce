"""Connects an unchanged Python script to the sweep that runs it. `import_hooks` is the entry point."""
