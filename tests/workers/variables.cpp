// The option env of actors and functions.
#include <troupe/function.h>
#include <unistd.h>

#include "program.h"

using namespace workers;
using troupe::ActorOptions;
using troupe::FunctionOptions;

namespace {

std::string value_of(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "-";
}

// A global constructor reads the variable before main.
const std::string first_color = value_of("COLOR");

std::string look() { return first_color + " " + value_of("SHAPE"); }

std::string look_at_children() {
  std::string same = troupe::submit<&look>().get();
  return same + ", " + troupe::submit<&look>(FunctionOptions().env("SHAPE", "round")).get();
}

}  // namespace

class Witness {
 public:
  std::string own() { return look(); }
  std::string of_functions() { return look_at_children(); }
  std::string of_actor();
  void crash() { std::_Exit(1); }
};

template <>
inline constexpr auto troupe::actor<Witness> =
    troupe::describe<Witness>("Witness")
        .methods<&Witness::own, &Witness::of_functions, &Witness::of_actor, &Witness::crash>();

std::string Witness::of_actor() {
  return troupe::spawn<Witness>(ActorOptions().env("COLOR", "blue")).call<&Witness::own>().get();
}

namespace {

void expect(const std::string& got, const std::string& wanted) {
  check(got == wanted, "expected '" + wanted + "', got '" + got + "'");
}

void expect_refusal(const std::function<void()>& action, const std::string& cause) {
  std::string message = "no error";
  try {
    action();
  } catch (const troupe::Failure& failure) {
    message = failure.what();
  }
  check(message.find(cause) != std::string::npos, "expected '" + cause + "', got " + message);
  check(message.find("secret") == std::string::npos, "the error has no value: " + message);
}

void inheritance() {
  auto witness = troupe::spawn<Witness>(
      ActorOptions().env("COLOR", "no").env("COLOR", "red").env("SHAPE", "a=b").max_restarts(1));
  expect(witness.call<&Witness::own>().get(), "red a=b");
  expect(witness.call<&Witness::of_functions>().get(), "red a=b, red round");
  expect(witness.call<&Witness::of_actor>().get(), "blue a=b");
  expect_refusal([&] { witness.call<&Witness::crash>().get(); }, "exited");
  expect(witness.with(troupe::CallOptions().retries(3)).call<&Witness::own>().get(), "red a=b");
  expect(troupe::submit<&look_at_children>(FunctionOptions().env("COLOR", "green")).get(),
         "green -, green round");
  expect(troupe::submit<&look>().get(), "- -");
  std::string large(30'000, 'x');
  expect(troupe::submit<&look>(FunctionOptions().env("SHAPE", large)).get(), "- " + large);
}

void refusals() {
  expect_refusal([] { ActorOptions().env("A=secret", "secret"); }, "must not be empty or contain");
  expect_refusal([] { ActorOptions().env("", "secret"); }, "must not be empty or contain");
  expect_refusal([] { FunctionOptions().env("TROUPE_TOKEN", "secret"); }, "TROUPE_TOKEN is set by the node");
  expect_refusal([] { FunctionOptions().env("LARGE", std::string(40'000, 'x')); }, "at most 32768 bytes");
  expect_refusal([] { troupe::spawn<Witness>(ActorOptions().env("A", "secret").light()); },
                 "combined with light");
}

// The image of tests/jobs/image_test.py has no /etc/debian_version.
std::string place() {
  return (std::filesystem::exists("/etc/debian_version") ? "outside " : "inside ") + look();
}

void in_image() {
  expect(troupe::submit<&place>().get(), "inside red -");
  expect(troupe::submit<&place>(FunctionOptions().env("SHAPE", "round")).get(), "inside red round");
  auto crashing = troupe::spawn<Witness>();
  check(failure_of([&] { crashing.call<&Witness::crash>().get(); }).kind == troupe::ErrorKind::actor_died,
        "it has died");
}

void in_process() {
  troupe::on_failure([](const troupe::ActorFailure&) {});
  expect_refusal(
      [] { troupe::spawn<Witness>(ActorOptions().env("A", "secret")).call<&Witness::own>().get(); },
      "in_process()");
  expect_refusal([] { troupe::submit<&look>(FunctionOptions().env("A", "secret")).get(); }, "in_process()");
}

}  // namespace

int main(int argc, char** argv) {
  if (std::getenv("TEST_EARLY_THREAD") != nullptr) std::thread(::pause).detach();
  return run_case(argc, argv, troupe::classes<Witness>,
                  {{"inheritance", inheritance},
                   {"refusals", refusals},
                   {"in_process", in_process},
                   {"in_image", in_image}});
}
