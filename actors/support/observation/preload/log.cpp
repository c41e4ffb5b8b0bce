// Reads the settings, and appends to the logs.
#include <sys/auxv.h>
#include <sys/mman.h>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

constexpr std::size_t kNearSlots = 1 << 15, kFarSlots = 1 << 22;
constexpr std::size_t kNearProbes = 4, kMaxProbes = 16;
constexpr int kLowestDescriptor = 700;  // Programs use the low numbers without asking.
constexpr int kDescriptorMark = 61;     // The I/O signal of a descriptor has no effect on a regular file.

Observer observers[2];
bool is_git_program = false;
unsigned long long* logged = nullptr;  // A hash table that forked processes share.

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
  is_git_program = ends_with(own_program(), "/git");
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

}  // namespace

void* map_memory(std::size_t size, int flags) {
  void* memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, flags | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  return memory == MAP_FAILED ? nullptr : memory;
}

const char* own_program() {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel gives addresses as numbers.
  const auto* path = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
  return path != nullptr ? path : "";
}

Observer& step_observer() { return all_observers()[0]; }
Observer& trial_observer() { return all_observers()[1]; }

bool is_git() { return all_observers() != nullptr && is_git_program; }

void Observer::log(Event event, const char* path, unsigned long long number, const char* target) {
  char letter = static_cast<char>(event);
  Text line;
  line.add(&letter, 1).add_number(number).add(" ").add(path);
  if (target != nullptr) line.add(&kFieldSeparator, 1).add(target);
  bool is_counted = event == Event::executing || event == Event::not_executed || event == Event::started;
  // Only the first version of a file that is updated matters.
  unsigned long long hash = event == Event::opened_for_update ? hash_of(path) : hash_of(line.get());
  if (is_active() && line.size() > 0 && (is_counted || is_new_entry(hash + (this - observers))))
    ::syscall(SYS_write, descriptor_of_log(*this), line.get(), line.size() + 1);
}

void log_program(Event event, const char* program) {
  KeepErrno kept;
  step_observer().log(event, last_component(program));
  trial_observer().log(event, last_component(program));
}

}  // namespace troupe::observation
