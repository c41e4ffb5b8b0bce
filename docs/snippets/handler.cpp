// The custom HTTP handler in docs/guides/custom-models.md.
#include <troupe/serve.h>

troupe::serve::Response greet(const troupe::serve::Request& request) {
  if (request.body.empty()) return {.body = "who are you?\n", .status = 400};
  return {"hello, " + request.body + "\n"};
}

int main(int argc, char** argv) { return troupe::serve::run_handler(greet, argc, argv); }
