// The shipped program's own shared library.
int answer() { return ANSWER; }
