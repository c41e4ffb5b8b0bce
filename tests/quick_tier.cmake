# The scripts and programs of the quick tier, which `tools/test` runs together with most GoogleTest suites and the fuzz
# targets. It has each generated test, and tests each component of the product from end to end. Prefer a test that needs no
# further program, because compiling one costs more than most tests.
set(quick_tests
    # The repository and its tools.
    Lint.Docs Lint.Layers Lint.Registered Lint.Runs Lint.Vocabulary Lint.Wording Snippets.AreInTheDocs
    # Generated tests.
    Data.RoundTrip Graphs.RandomGraphs Health.Stalls Jobs.Chaos Jobs.WorkflowChaos Jobs.WorkflowGenerated
    Operations.DurableHistories Python.Generated Sweep.Readings Train.Crashes
    # From end to end.
    Cli.Help
    Compatibility.Sweeps
    Dashboard.Events Dashboard.Http
    Data.Files
    GpuCluster.Actors
    Guides.Autoscaling Guides.Jobs Guides.Workflows
    Jobs.Commands Jobs.Heads Jobs.Submit
    Operations.Heads
    Package.VendoredProgram
    Python.Cpp Python.Library Python.Utilities
    Security.Users
    Serve.Completions Serve.PythonModels Serve.Routes
    Shipping.Programs
    Snippets.Run Snippets.TorchTraining Snippets.UnitTest
    Sweep.Launch Sweep.Search
    Train.Checkpoints Train.NodeLoss
    Workers.Lifecycle)
