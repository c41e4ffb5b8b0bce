#include "tests/integration/edge_cases/edge_cases.h"

#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <stdexcept>
#include <thread>

namespace edge_cases {

namespace {

std::atomic<int> toiled{0};
std::atomic<bool> toil_stopped{false};

struct NullMessageError : std::exception {
  const char* what() const noexcept override { return nullptr; }
};

}  // namespace

int signal_to_this_process() {
  sigset_t one;
  sigemptyset(&one);
  sigaddset(&one, SIGUSR1);
  ::pthread_sigmask(SIG_BLOCK, &one, nullptr);
  ::kill(::getpid(), SIGUSR1);
  int got = 0;
  ::sigwait(&one, &got);
  ::pthread_sigmask(SIG_UNBLOCK, &one, nullptr);
  return got;
}

EdgeCaseActor::EdgeCaseActor(const std::string& to_itself) { note_later(to_itself); }

EdgeCaseActor::~EdgeCaseActor() {
  if (last_file_.empty()) return;
  std::this_thread::sleep_for(std::chrono::milliseconds(last_work_));
  std::ofstream(last_file_) << "ended";
}

void EdgeCaseActor::sign_off(const std::string& file, int milliseconds) {
  last_file_ = file;
  last_work_ = milliseconds;
}

int EdgeCaseActor::until_cancelled() const {
  if (!last_file_.empty()) std::ofstream(last_file_ + ".runs") << "runs";
  while (!troupe::context().cancelled()) std::this_thread::yield();
  if (!last_file_.empty()) troupe::sleep_for(std::chrono::hours(1)).get();  // a wait fails then, too
  return -1;
}

std::string EdgeCaseActor::add_up_object(troupe::Group group) const try {
  group.join().get();
  auto object = troupe::put(troupe::Tensor::zeros(troupe::DType::f32, {2})).get();
  group.all_reduce(group.rank() == 0 ? *object : object->clone()).get();
  return "";
} catch (const troupe::InvalidArgument& refusal) {
  return refusal.what();
}

void EdgeCaseActor::note_later(const std::string& word) {
  troupe::context().self<EdgeCaseActor>().tell<&EdgeCaseActor::note>(word);
}

void EdgeCaseActor::fail(int bytes) {
  if (bytes < 0) throw NullMessageError();
  throw std::runtime_error(std::string(bytes, 'z'));
}

int EdgeCaseActor::survive(int deaths) const {
  auto incarnation = static_cast<int>(troupe::context().incarnation());
  if (incarnation <= deaths) ::_exit(7);
  return incarnation;
}

int EdgeCaseActor::signal() const { return signal_to_this_process(); }

std::string EdgeCaseActor::shell(const std::string& command) const {
  FILE* out = ::popen(command.c_str(), "r");
  std::string text(4096, ' ');
  text.resize(std::fread(text.data(), 1, text.size(), out));
  ::pclose(out);
  return text;
}

std::string EdgeCaseActor::called_as() const { return program_invocation_name; }

int EdgeCaseActor::thread() const { return ::gettid(); }

void EdgeCaseActor::toil() {
  auto end = std::chrono::steady_clock::now() + std::chrono::microseconds(50);
  while (!toil_stopped && std::chrono::steady_clock::now() < end) {
  }
  ++toiled;
}

int EdgeCaseActor::stop_toil() const {
  toil_stopped = true;
  return toiled;
}

}  // namespace edge_cases
