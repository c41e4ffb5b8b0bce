"""Where Troupe deliberately differs from Ray. docs/migration.md must contain each phrase."""

DIFFERENCES = {
    "not retried after its first item": "A generator is not retried after its first item, whereas Ray runs it again and skips the delivered items.",
    "force and recursive": "cancel() accepts force for a method and always cancels nested calls, whereas Ray refuses the former and can spare nested calls.",
    "list of exception classes": "retry_exceptions takes a list of exception classes only for functions, whereas Ray also takes one for methods.",
    "pending arguments": "The remote() of a constructor waits for pending references among its arguments, whereas Ray's returns at once.",
    "wrong argument counts": "Arguments that do not fit the signature raise TypeError at get(), whereas Ray raises it at remote().",
    "infeasible resources": "A request that no node could satisfy raises InfeasibleError, whereas Ray waits for such a node.",
    "dropped generators": "A generator stops when its reader drops it, whereas Ray runs it to its end.",
    "kill is graceful": "kill() runs an idle actor's destructor and atexit handlers, whereas Ray runs neither.",
    "out-of-band pickling": "Without troupe.ray, a reference can be pickled only as part of an argument, a result or a stored object, whereas Ray's cloudpickle accepts it anywhere.",
    "actors reserve no CPU": "An actor without options needs no CPU, whereas Ray places it only where there is one.",
}


def differs(phrase):
    """Marks a test that asserts one behavior for Ray and another for Troupe."""
    if phrase not in DIFFERENCES:
        raise KeyError(f"add {phrase!r} to DIFFERENCES")

    def mark(test):
        test.difference = phrase
        return test

    return mark
