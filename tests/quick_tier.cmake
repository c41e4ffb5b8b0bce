set(quick_tests "")
