#include "runtime/agent/tasks/task_files.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "core/config/written_files.h"
#include "core/os/affinity.h"
#include "core/text/utf8.h"

namespace troupe::node_tasks {
namespace {

constexpr std::string_view kDescriptionFormat = "troupe task 1";
constexpr std::string_view kResultFormat = "troupe task result 1";
constexpr std::string_view kUseFormat = "use";
constexpr int kUseVersion = 1;
constexpr std::size_t kReservedResultBytes = 4096;
constexpr std::size_t kMaxMessageBytes = 2048;

std::string short_utf8(std::string_view input) {
  std::string out;
  while (!input.empty() && out.size() < kMaxMessageBytes) {
    std::size_t size = text::first_character_size(input);
    out += size > 0 ? input.substr(0, size) : "\xEF\xBF\xBD";
    input.remove_prefix(size > 0 ? size : 1);
  }
  return input.empty() ? out : out + "...";
}

// An existing file keeps its blocks and any bytes beyond the new content.
Result<void> overwrite_file(const std::string& path, std::string_view content) {
  UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (file && write_fully(file.get(), content)) return {};
  int number = errno;
  return system_error(number, "cannot write " + path);
}

std::string format_use(const TaskUse& use) {
  return fmt::format("{} {} {} {} {:.3f} {} {}\n", kUseFormat, kUseVersion, use.elapsed, use.cpu_time,
                     use.cpus, use.memory, use.peak_memory);
}

TaskUse parse_use(std::istream& in) {
  std::string format;
  int version = 0;
  TaskUse use;
  in >> format >> version >> use.elapsed >> use.cpu_time >> use.cpus >> use.memory >> use.peak_memory;
  return in && format == kUseFormat && version == kUseVersion ? use : TaskUse();
}

}  // namespace

void write_use(const std::string& directory, const TaskUse& use) {
  (void)replace_file(directory + "/use", format_use(use), {.syncs = false});
}

TaskUse read_use(const std::string& directory) {
  std::ifstream in(directory + "/use");
  return parse_use(in);
}

Result<void> write_description(const std::string& directory, const TaskDescription& description) {
  std::string content = fmt::format("{}\n{} {} {}\n", kDescriptionFormat, description.id.name(),
                                    description.port, description.grace_ms);
  for (unsigned slot : description.gpus) content += fmt::format("{}\n", slot);
  // Earlier releases stop reading at this line.
  if (!description.cpus.empty())
    content += fmt::format("cpus {} {}\n", description.cpu_share, cpu_list(description.cpus));
  return overwrite_file(directory + "/description", content);
}

std::optional<TaskDescription> read_description(const std::string& directory) {
  auto content = read_file(directory + "/description");
  if (!content) return std::nullopt;
  std::istringstream in(*content);
  std::string format;
  std::string name;
  TaskDescription description;
  std::getline(in, format);
  in >> name >> description.port >> description.grace_ms;
  auto id = TaskId::parse(name);
  if (!in || format != kDescriptionFormat || !id) return std::nullopt;
  description.id = *id;
  for (unsigned slot = 0; in >> slot;) description.gpus.push_back(slot);
  in.clear();
  if (std::string cpus; in >> name >> description.cpu_share >> cpus && name == "cpus")
    description.cpus = parse_cpu_list(cpus);
  return description;
}

void reserve_result(const std::string& directory) {
  (void)overwrite_file(directory + "/result.new", std::string(kReservedResultBytes, '\n'));
}

bool has_reserved_result(const std::string& directory) {
  return ::access((directory + "/result.new").c_str(), F_OK) == 0 ||
         ::access((directory + "/result").c_str(), F_OK) == 0;
}

Result<void> write_result(const std::string& directory, const TaskResult& result) {
  std::string message = short_utf8(result.message);
  std::string content = fmt::format("{}\n{} {} {} {} {}\n{}{}", kResultFormat,
                                    static_cast<unsigned>(result.cause), result.status, result.duration_ms,
                                    message.size(), result.last_lines.size(), message, result.last_lines);
  content += format_use(result.use);  // Earlier releases ignore it.
  std::string path = directory + "/result";
  std::string fresh = path + ".new";
  if (auto written = overwrite_file(fresh, content); !written) return written;
  if (::rename(fresh.c_str(), path.c_str()) == 0) return {};
  int number = errno;
  return system_error(number, "cannot write " + path);
}

Result<TaskResult> read_result(const std::string& directory) {
  auto content = read_file(directory + "/result");
  if (!content) return content.error();
  std::istringstream in(*content);
  std::string format;
  unsigned cause = 0;
  std::size_t message_size = 0;
  std::size_t lines_size = 0;
  TaskResult result;
  std::getline(in, format);
  in >> cause >> result.status >> result.duration_ms >> message_size >> lines_size;
  in.ignore();
  bool is_valid = in && format == kResultFormat && cause != 0 && message_size <= content->size() &&
                  lines_size <= content->size();
  if (is_valid) {
    result.cause = static_cast<wire::AttemptCause>(cause);
    result.message.resize(message_size);
    result.last_lines.resize(lines_size);
    in.read(result.message.data(), static_cast<std::streamsize>(message_size));
    in.read(result.last_lines.data(), static_cast<std::streamsize>(lines_size));
    bool is_complete = static_cast<bool>(in);
    result.use = parse_use(in);
    if (is_complete) return result;
  }
  return Error(ErrorKind::mismatch,
               fmt::format("{}/result is damaged or was written by a newer version of Troupe", directory));
}

UniqueFd open_control(const std::string& directory) {
  return UniqueFd(::open((directory + kControlFile).c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC));
}

bool is_hung_up(int descriptor) {
  pollfd wait{descriptor, 0, 0};
  return ::poll(&wait, 1, 0) > 0;
}

void send_request(int control, std::string_view verb, std::int64_t number) {
  write_fully(control, fmt::format("{} {}\n", verb, number));
}

Result<UniqueFd> lock_file(const std::string& path, LockMode mode) {
  UniqueFd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  struct flock lock{};
  lock.l_type = mode == LockMode::shared ? F_RDLCK : F_WRLCK;
  if (file && ::fcntl(file.get(), F_OFD_SETLK, &lock) == 0) return file;
  int number = errno;
  if (file && (number == EAGAIN || number == EACCES))
    return Error(ErrorKind::already_exists, fmt::format("another process has locked {}", path));
  return system_error(number, "cannot lock " + path);
}

bool is_locked(int file) {
  struct flock lock{};
  lock.l_type = F_WRLCK;
  return ::fcntl(file, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

void remove_tree(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  fs::remove_all(path, error);
  if (!error) return;
  ::chmod(path.c_str(), 0700);
  for (fs::recursive_directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
    std::error_code ignored;
    if (fs::is_directory(at->symlink_status(ignored))) ::chmod(at->path().c_str(), 0700);
  }
  fs::remove_all(path, error);
}

Result<std::string> retire_work_directory(const std::string& parent, const std::string& owner_directory) {
  remove_tree(parent + kPartialWorkDirectory);
  std::string task = std::filesystem::path(parent).filename();
  if (task.starts_with(kUserTaskPrefix)) task.erase(0, kUserTaskPrefix.size());
  auto kept = keep_written_files(parent, "job-" + task.substr(0, task.find('.')), owner_directory);
  if (!kept) return kept;
  remove_tree(parent + kWorkDirectory);
  ::unlink((parent + kCopyState).c_str());
  return kept;
}

}  // namespace troupe::node_tasks
