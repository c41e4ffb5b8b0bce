#include "tools/troupe/dashboard/errand.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/os/fd.h"
#include "core/os/process.h"

namespace troupe::tools {

void Errand::start(std::vector<std::string> words, const Token& token, const Done& done) {
  if (is_busy_.exchange(true))
    return done(false, "another stop request is in progress; try again in a moment");
  thread_ = std::jthread([this, words = std::move(words), token, done](const std::stop_token& unwanted) {
    std::string said;
    bool is_good = run(words, token, said, unwanted);
    is_busy_ = false;
    done(is_good, said);
  });
}

bool Errand::run(const std::vector<std::string>& words, const Token& token, std::string& said,
                 const std::stop_token& unwanted) const {
  UniqueFd output(::memfd_create("said", MFD_CLOEXEC));
  auto pid = spawn_process(
      {.executable = own_executable(),
       .arguments = words,
       .environment = overlay_environment({"TROUPE_HEAD=" + head_, "TROUPE_TOKEN=" + token.text()}, {}),
       .fds = {{output.get(), 1}, {output.get(), 2}},
       .death_signal = SIGKILL});
  if (!pid) return said = pid.error().message, false;
  auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  int status = 1;
  for (; ::waitpid(*pid, &status, WNOHANG) == 0; std::this_thread::sleep_for(std::chrono::milliseconds(20)))
    if (unwanted.stop_requested() || std::chrono::steady_clock::now() > end) ::kill(*pid, SIGKILL);
  char text[2048];
  ssize_t size = ::pread(output.get(), text, sizeof text, 0);
  said = size > 0 ? std::string(text, size) : "the command " + describe_exit(status);
  return status == 0;
}

}  // namespace troupe::tools
