#include "runtime/agent/stage_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>

#include "core/codec/archive.h"
#include "core/os/child_process.h"
#include "core/os/socket_message.h"
#include "runtime/agent/program_stager.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe {
namespace {

constexpr int kStageRequestFile = 3;
constexpr int kStageReplySocket = 4;  // One message, with the descriptor that pins the program.
constexpr std::size_t kMaxStageReply = 128 << 10;
constexpr int kStagePollMs = 100;

struct StageOrder {
  std::uint64_t job = 0;
  std::string head;
  StageRequest request;
};

struct StageReply {
  bool has_failed = false;
  std::uint16_t kind = 0;
  std::string message;
  std::string executable;
  std::string library_path;
  std::vector<std::string> downloaded;
  std::string preload;
  StagedEnvironment environment;
};

// The user controls the child, so the reply is not trusted.
Result<StagedProgram> receive_stage_reply(int socket) try {
  std::vector<std::byte> bytes(kMaxStageReply);
  std::vector<UniqueFd> pins;
  ssize_t count = receive_with_descriptors(socket, bytes, pins, 1, MSG_DONTWAIT);
  auto pin = std::make_shared<UniqueFd>(pins.empty() ? UniqueFd() : std::move(pins.front()));
  if (count <= 0)
    return Error(ErrorKind::internal, "the process that prepares the program has exited without a result");
  StageReply reply;
  Reader from(std::span<const std::byte>(bytes).first(static_cast<std::size_t>(count)));
  decode(from, reply);
  if (reply.has_failed)
    return Error(std::min(static_cast<ErrorKind>(reply.kind), kLastErrorKind), reply.message);
  return StagedProgram{reply.executable, reply.library_path, reply.downloaded,
                       reply.preload,    reply.message,      pin,
                       reply.environment};
} catch (const std::exception&) {
  return Error(ErrorKind::internal, "the process that prepares the program has sent an invalid result");
}

}  // namespace

Result<StagedProgram> stage_as_owner(const JobOwner& owner, std::uint64_t job, const StageRequest& request,
                                     const std::string& head, const std::function<bool()>& is_canceled) {
  Writer order;
  encode(order, StageOrder{job, head, request});
  UniqueFd file(::memfd_create("troupe-stage", MFD_CLOEXEC));
  int pair[2];
  if (!file ||
      !write_fully(file.get(), {reinterpret_cast<const char*>(order.bytes().data()), order.size()}) ||
      ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
    return system_error(errno, "cannot start the process that prepares the program");
  UniqueFd ours(pair[0]);
  UniqueFd theirs(pair[1]);
  UniqueFd null(::open("/dev/null", O_RDWR | O_CLOEXEC));
  SpawnOptions options{
      .executable = "/proc/self/exe", .arguments = {"troupe", kStageArgument}, .directory = "/"};
  options.environment = {"TROUPE_TOKEN=" + owner.token, "TROUPE_HOME=" + owner.directory};
  inherit_machine_variables(options.environment);
  set_tls_variables(options.environment);
  options.fds = {{null.get(), 0},
                 {null.get(), 1},
                 {null.get(), 2},
                 {file.get(), kStageRequestFile},
                 {theirs.get(), kStageReplySocket}};
  options.death_signal = SIGKILL;
  options.new_session = true;
  options.account = owner.account;
  options.cgroups = request.cgroups;
  auto child = ChildProcess::spawn(options);
  if (!child) return child.error();
  theirs.reset();
  pollfd reply{ours.get(), POLLIN, 0};
  while (::poll(&reply, 1, kStagePollMs) <= 0 && !is_canceled()) {
  }
  if (reply.revents != 0) return receive_stage_reply(ours.get());
  return Error(ErrorKind::cancelled, "preparing the program was canceled or timed out");
}

int serve_stage_request() {
  struct stat info{};
  std::vector<std::byte> bytes(::fstat(kStageRequestFile, &info) == 0 ? static_cast<std::size_t>(info.st_size)
                                                                      : 0);
  if (bytes.empty() || ::pread(kStageRequestFile, bytes.data(), bytes.size(), 0) != info.st_size) {
    std::fputs("troupe stage-program: this command is for use by `troupe node` only\n", stderr);
    return 2;
  }
  ::fcntl(kStageReplySocket, F_SETFD, FD_CLOEXEC);
  StageOrder order;
  Reader from(bytes);
  decode(from, order);
  Result<StagedProgram> staged = stage_from_head(order.job, order.request, order.head);
  Writer reply;
  encode(reply,
         staged ? StageReply{false, 0, staged->warning, staged->executable, staged->library_path,
                             staged->downloaded, staged->preload, staged->environment}
                : StageReply{true, static_cast<std::uint16_t>(staged.error().kind), staged.error().message});
  std::vector<int> pins;
  if (staged && staged->pin) pins.push_back(staged->pin->get());
  return send_with_descriptors(kStageReplySocket, reply.bytes(), pins, 0) < 0 ? 1 : 0;
}

}  // namespace troupe
