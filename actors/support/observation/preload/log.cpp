// Reads the settings, decides which paths matter, and appends to the logs.
#include <sys/auxv.h>
#include <sys/mman.h>

#include <initializer_list>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

constexpr std::size_t kNearSlots = 1 << 15, kFarSlots = 1 << 22;
constexpr std::size_t kNearProbes = 4, kMaxProbes = 16;
constexpr int kLowestDescriptor = 700;  // Programs use the low numbers without asking.
constexpr int kDescriptorMark = 61;     // The I/O signal of a descriptor has no effect on a regular file.

Observer observers[2];
bool is_git = false;  // Experiment trackers run it, and it examines every file of the project.
unsigned long long* logged = nullptr;  // A hash table that forked processes share.

void* map_memory(std::size_t size, int flags) {
  void* memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, flags | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  return memory == MAP_FAILED ? nullptr : memory;
}

// It copies the variable, because programs overwrite their environment.
void read_settings(Observer& observer, const char* name) {
  std::size_t length = std::strlen(name);
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    if (std::strncmp(*entry, name, length) != 0 || (*entry)[length] != '=') continue;
    std::size_t size = std::strlen(*entry) + 1;
    auto* copies = static_cast<char*>(map_memory(2 * size, MAP_PRIVATE));
    if (copies == nullptr) return;
    observer.entry = static_cast<char*>(std::memcpy(copies, *entry, size));
    char* field = static_cast<char*>(std::memcpy(copies + size, *entry, size)) + length;
    for (; field != nullptr && observer.count < Observer::kMaxFields;
         field = std::strchr(field, kFieldSeparator)) {
      *field++ = 0;
      observer.fields[observer.count++] = field;
    }
    return;
  }
}

// The constructors of other libraries may open files before this library's has run.
Observer* all_observers() {
  static bool is_ready = false;
  if (is_ready || environ == nullptr) return observers;
  is_ready = true;
  is_git = ends_with(own_program(), "/git");
  read_settings(observers[0], kStepVariable);
  read_settings(observers[1], kTrialVariable);
  logged =
      static_cast<unsigned long long*>(map_memory((kNearSlots + kFarSlots) * sizeof *logged, MAP_SHARED));
  return observers;
}

// Most processes touch only the pages of the near slots.
bool is_new_entry(unsigned long long hash) {
  for (std::size_t probe = 0; logged != nullptr && probe < kMaxProbes; ++probe) {
    std::size_t position = (hash >> 20) + probe;
    std::size_t slot = probe < kNearProbes ? position % kNearSlots : kNearSlots + position % kFarSlots;
    unsigned long long found = 0;
    if (__atomic_compare_exchange_n(&logged[slot], &found, hash, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
      return true;
    if (found == hash) return false;
  }
  return true;
}

// The program may have closed the descriptor, or reused its number.
long descriptor_of_log(Observer& observer) {
  if (int known = observer.descriptor; ::syscall(SYS_fcntl, known, F_GETSIG) == kDescriptorMark) return known;
  long low = ::syscall(SYS_openat, AT_FDCWD, observer.fields[kLog], O_WRONLY | O_APPEND | O_CLOEXEC);
  if (low < 0) return low;
  ::syscall(SYS_fcntl, low, F_SETSIG, kDescriptorMark);
  long high = ::syscall(SYS_fcntl, low, F_DUPFD_CLOEXEC, kLowestDescriptor);
  if (high >= 0) ::syscall(SYS_close, low);
  return observer.descriptor = static_cast<int>(high >= 0 ? high : low);
}

bool is_installed(const char* path) {
  for (const char* part : {"/site-packages", "/dist-packages", "/lib/python3", "/__pycache__"}) {
    if (std::strstr(path, part) != nullptr) return true;
  }
  return false;
}

bool belongs_to_system(const char* path) {
  for (const char* directory : {"/usr", "/lib", "/lib64", "/bin", "/sbin", "/etc", "/proc", "/sys", "/dev",
                                "/run", "/var", "/opt", "/nix", "/snap"}) {
    if (is_inside(path, directory)) return true;
  }
  return false;
}

void add_components(Text& path, const char* text) {
  for (std::size_t size = 0; *text != 0; text += size + (text[size] == '/' ? 1 : 0)) {
    size = std::strcspn(text, "/");
    if (size == 2 && text[0] == '.' && text[1] == '.') {
      if (path.size() > 0) path.truncate(last_component(path.get()) - 1 - path.get());
    } else if (size > 1 || (size == 1 && text[0] != '.')) {
      path.add("/").add(text, size);
    }
  }
}

bool add_directory(Text& path, int directory) {
  char name[PATH_MAX];
  long size = directory == AT_FDCWD
                  ? ::syscall(SYS_getcwd, name, sizeof name) - 1
                  : ::syscall(SYS_readlinkat, AT_FDCWD, Text("/proc/self/fd/").add_number(directory).get(),
                              name, sizeof name);
  if (size <= 0 || name[0] != '/') return false;
  if (size > 1) path.add(name, size);
  return true;
}

}  // namespace

Text& Text::add(const char* text, std::size_t size) {
  has_overflowed_ |= size_ + size >= sizeof text_;
  if (!has_overflowed_) std::memcpy(text_ + size_, text, size);
  truncate(has_overflowed_ ? 0 : size_ + size);
  return *this;
}

Text& Text::add_number(unsigned long long number) {
  char digits[20];
  std::size_t start = sizeof digits;
  for (; number != 0 || start == sizeof digits; number /= 10)
    digits[--start] = static_cast<char>('0' + number % 10);
  return add(digits + start, sizeof digits - start);
}

void Text::truncate(std::size_t size) {
  size_ = size;
  text_[size] = 0;
}

bool is_inside(const char* path, const char* directory) {
  std::size_t size = std::strlen(directory);
  return std::strncmp(path, directory, size) == 0 && (path[size] == '/' || path[size] == 0);
}

bool ends_with(const char* text, const char* end) {
  std::size_t size = std::strlen(text);
  return size >= std::strlen(end) && std::strcmp(text + size - std::strlen(end), end) == 0;
}

const char* last_component(const char* path) {
  const char* slash = std::strrchr(path, '/');
  return slash == nullptr ? path : slash + 1;
}

const char* own_program() {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel gives addresses as numbers.
  const auto* path = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
  return path != nullptr ? path : "";
}

Observer& step_observer() { return all_observers()[0]; }
Observer& trial_observer() { return all_observers()[1]; }

bool Observer::covers(const char* path) const {
  if (!is_active()) return false;
  if (is_inside(path, fields[kProject])) return !is_installed(path + std::strlen(fields[kProject]));
  return !belongs_to_system(path) && !is_installed(path);
}

void Observer::log(Event event, const char* path, unsigned long long number) {
  char letter = static_cast<char>(event);
  Text line;
  line.add(&letter, 1).add_number(number).add(" ").add(path);
  bool is_counted = event == Event::executing || event == Event::not_executed || event == Event::started;
  if (is_active() && line.size() > 0 &&
      (is_counted || is_new_entry(hash_of(line.get()) + (this - observers))))
    ::syscall(SYS_write, descriptor_of_log(*this), line.get(), line.size() + 1);
}

void log_program(Event event, const char* program) {
  KeepErrno kept;
  step_observer().log(event, last_component(program));
  trial_observer().log(event, last_component(program));
}

File::File(int directory, const char* given) {
  KeepErrno kept;
  if (given == nullptr || *given == 0 || (*given != '/' && !add_directory(path_, directory))) return;
  add_components(path_, given);
  if (path_.size() == 0) return;
  is_in_step_ = step_observer().covers(path()) && !is_git;
  is_in_trial_ = trial_observer().count >= kFirstPattern && trial_observer().covers(path()) && !is_git &&
                 !may_be_shared(path());
}

void File::log(Event event, unsigned long long number) const {
  if (is_in_step_) step_observer().log(event, path(), number);
  if (is_in_trial_ && event != Event::found && event != Event::missed && event != Event::listed)
    trial_observer().log(event, path(), number);
}

void File::log_read(const struct stat& status) const {
  log(Event::read, version_of(status.st_mtim.tv_sec, status.st_mtim.tv_nsec, status.st_size));
}

}  // namespace troupe::observation
