#include "process_environment.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "check.h"
#include "durable.h"

namespace probe {

using troupe::ActorOptions;

namespace {

std::string output_of(const std::string& command) {
  FILE* out = ::popen(command.c_str(), "r");
  std::string text;
  char part[4096];
  for (std::size_t n = 0; (n = std::fread(part, 1, sizeof part, out)) > 0;) text.append(part, n);
  ::pclose(out);
  return text;
}

int status_of(pid_t child) {
  int status = 0;
  ::waitpid(child, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

// Returns 0 if the use is rejected as expected.
int try_to_use(const std::function<void()>& use) {
  try {
    use();
  } catch (const troupe::Failure& e) {
    return e.kind() == troupe::ErrorKind::invalid_argument ? 0 : 2;
  }
  return 3;
}

}  // namespace

std::string Shell::run(const std::string& command) { return output_of(command); }

int Shell::fork_and_ask() {
  pid_t child = ::fork();
  if (child == 0)
    ::_exit(try_to_use([] { troupe::spawn<Shell>(ActorOptions()).call<&Shell::answer>().get(); }));
  return status_of(child);
}

int Shell::fork_and_return() {
  pid_t child = ::fork();
  return child == 0 ? 0 : status_of(child);
}

namespace {

// The child returns to main and exits normally.
void forks() {
  auto shell = troupe::spawn<Shell>(ActorOptions());
  auto kept = troupe::put(std::string("kept")).get();
  check(shell.call<&Shell::answer>().get() == 42, "an answer before the fork");
  auto pending = shell.call<&Shell::run>("sleep 0.2; printf done");
  pid_t child = ::fork();
  if (child == 0) {
    check(try_to_use([&] { shell.call<&Shell::answer>().get(); }) == 0, "a call in a forked child");
    check(try_to_use([&] { pending.get(); }) == 0, "a future in a forked child");
    check(*kept == "kept", "an object that was read before the fork");
    return;
  }
  check(status_of(child) == 0, "the forked child ends well");
  check(pending.get() == "done", "the parent's call");
  for (int i = 0; i < 1000; ++i) check(shell.call<&Shell::answer>().get() == 42, "calls after the fork");
  check(*troupe::put(std::string("new")).get() == "new", "objects after the fork");
  check(shell.call<&Shell::fork_and_ask>().get() == 0, "a call in a child that an actor has forked");
  check(shell.call<&Shell::fork_and_return>().get() == 1, "a forked child that returns from a method ends");
  check(shell.call<&Shell::answer>().get() == 42, "an answer after the forks of an actor");
}

// The program's name must be free as soon as it dies, although its child is still running.
void dies_with_a_child() {
  auto shell = troupe::spawn<Shell>(ActorOptions().name("shell"));
  check(shell.call<&Shell::answer>().get() == 42, "an answer");
  pid_t child = ::fork();
  if (child == 0) {
    std::fclose(stdout);
    std::fclose(stderr);
    ::sleep(600);
    ::_exit(0);
  }
  std::printf("probe: child %d\n", child);
  std::fflush(stdout);
  ::raise(SIGKILL);
}

void takes_the_name() {
  eventually(
      [] {
        try {
          return troupe::spawn<Shell>(ActorOptions().name("shell")).call<&Shell::answer>().get() == 42;
        } catch (const troupe::AlreadyExists&) {
          return false;
        }
      },
      "the name of a dead program's actor is free");
}

// A program that an actor starts sees the actor's own cluster.
void child_program() {
  auto shell = troupe::spawn<Shell>(ActorOptions().name("starts-programs"));
  auto command = std::filesystem::read_symlink("/proc/self/exe").parent_path() / "troupe";
  std::string seen = shell.call<&Shell::run>(command.string() + " list actors 2>&1").get();
  check(seen.find("starts-programs") != seen.npos, "the actor itself is listed: " + seen);
}

void evening() {
  auto ledger = troupe::spawn<Ledger>(ActorOptions().name("ledger").detached().durable(troupe::Durable()));
  for (int i = 1; i <= 10; ++i) check(ledger.call<&Ledger::append>(i).get() == i, "an entry");
}

void morning() {
  auto ledger = troupe::find<Ledger>("ledger");
  check(ledger.call<&Ledger::all>().get().size() == 10, "what was acknowledged in the evening");
  ledger.call<&Ledger::append>(11).get();
}

// The program that another Unix user runs.
void other_user() {
  auto shell = troupe::spawn<Shell>(ActorOptions());
  check(shell.call<&Shell::answer>().get() == 42, "an answer");
  check(shell.call<&Shell::run>("printf %1000000d 7").get().size() == 1'000'000, "a large answer");
}

}  // namespace

std::map<std::string, std::function<void()>> process_environment_cases() {
  return {{"forks", forks},
          {"dies_with_a_child", dies_with_a_child},
          {"takes_the_name", takes_the_name},
          {"child_program", child_program},
          {"evening", evening},
          {"morning", morning},
          {"visitor", other_user}};
}

}  // namespace probe
