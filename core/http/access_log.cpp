#include "core/http/access_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <ctime>

namespace troupe {
namespace {

constexpr std::size_t kWorthWriting = std::size_t{64} << 10;
constexpr off_t kMaxBytes = off_t{100} << 20;

// Clients control this text, so line breaks and quotes are escaped.
void append_quoted(std::string& out, std::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  if (text.empty()) text = "-";
  for (char c : text) {
    auto code = static_cast<unsigned char>(c);
    if (code < 0x20 || code >= 0x7f || c == '"' || c == '\\')
      ((out += "\\x") += kDigits[code >> 4]) += kDigits[code & 15];
    else
      out += c;
  }
}

std::string_view now() {
  thread_local std::time_t made = 0;
  thread_local char text[40];
  thread_local std::size_t size = 0;
  if (std::time_t seconds = std::time(nullptr); seconds != made) {
    constexpr const char* kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                       "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    std::tm parts{};
    ::gmtime_r(&seconds, &parts);
    int written = std::snprintf(text, sizeof text, "%02d/%s/%04d:%02d:%02d:%02d +0000", parts.tm_mday,
                                kMonths[parts.tm_mon], (parts.tm_year + 1900) % 10'000, parts.tm_hour,
                                parts.tm_min, parts.tm_sec);
    size = static_cast<std::size_t>(written);
    made = seconds;
  }
  return {text, size};
}

}  // namespace

Result<std::unique_ptr<AccessLog>> AccessLog::open(const std::string& path) {
  std::unique_ptr<AccessLog> out(new AccessLog(path));
  if (auto opened = out->open_file(); !opened) return opened.error();
  return out;
}

AccessLog::~AccessLog() { flush(); }

Result<void> AccessLog::open_file() {
  file_ = UniqueFd(::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640));
  if (!file_) return system_error(errno, "cannot write the access log " + path_);
  struct stat found{};
  ::fstat(file_.get(), &found);
  device_ = found.st_dev;
  inode_ = found.st_ino;
  return {};
}

void AccessLog::add(const Entry& entry) {
  char numbers[64];
  std::lock_guard lock(mutex_);
  (((lines_ += entry.client) += " - - [") += now()) += "] \"";
  append_quoted(lines_, entry.method);
  lines_ += ' ';
  append_quoted(lines_, entry.target);
  std::snprintf(numbers, sizeof numbers, " HTTP/1.1\" %d %zu \"", entry.status, entry.bytes);
  lines_ += numbers;
  append_quoted(lines_, entry.referer);
  lines_ += "\" \"";
  append_quoted(lines_, entry.agent);
  std::snprintf(numbers, sizeof numbers, "\" %.6f ", entry.seconds);
  (lines_ += numbers) += entry.id;
  lines_ += '\n';
  if (lines_.size() >= kWorthWriting) write();
}

void AccessLog::flush() {
  std::lock_guard lock(mutex_);
  make_room();
  write();
}

void AccessLog::write() {
  std::string_view rest = lines_;
  while (!rest.empty()) {
    ssize_t size = ::write(file_.get(), rest.data(), rest.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) break;  // The disk may be full, which must not stop the server.
    rest.remove_prefix(static_cast<std::size_t>(size));
  }
  lines_.clear();
}

void AccessLog::make_room() {
  struct stat there{};
  bool is_ours = ::stat(path_.c_str(), &there) == 0 && there.st_dev == device_ && there.st_ino == inode_;
  if (is_ours && there.st_size < kMaxBytes) return;
  if (is_ours) std::rename(path_.c_str(), (path_ + ".1").c_str());
  (void)open_file();
}

}  // namespace troupe
