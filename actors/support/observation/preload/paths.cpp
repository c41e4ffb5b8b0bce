// Finds the file that a path stands for.
#include <sys/mman.h>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

constexpr int kMaxNestedLinks = 16;

void remove_last_component(Text& path) {
  if (path.size() > 0) path.truncate(last_component(path.get()) - 1 - path.get());
}

// `enter` is called after each new component, with whether it is the last one.
template <class Enter>
void add_components(Text& path, const char* text, Enter enter) {
  if (*text == '/') path.truncate(0);
  for (std::size_t size = 0; *text != 0; text += size + (text[size] == '/' ? 1 : 0)) {
    size = std::strcspn(text, "/");
    if (size == 2 && text[0] == '.' && text[1] == '.') {
      remove_last_component(path);
    } else if (size > 1 || (size == 1 && text[0] != '.')) {
      path.add("/").add(text, size);
      enter(text[size + std::strspn(text + size, "/")] == 0);
    }
  }
}

bool is_in_any_observer(const char* path) {
  return step_observer().covers(path) || trial_observer().covers(path);
}

// The path of a project has no links.
bool leads_to_project(const char* path) {
  return is_inside((step_observer().is_active() ? step_observer() : trial_observer()).fields[kProject], path);
}

bool is_private(const char* path) {
  const Observer& trial = trial_observer();
  return trial.count >= kFirstPattern && trial.covers(path) &&
         !may_be_shared(path, trial.fields, trial.count);
}

}  // namespace

Text::~Text() {
  if (text_ != short_text_) ::syscall(SYS_munmap, text_, kMaxSize);
}

bool Text::reserve(std::size_t size) {
  if (size < capacity() || size >= kMaxSize) return size < capacity();
  KeepErrno kept;
  void* memory = map_memory(kMaxSize, MAP_PRIVATE);
  if (memory != nullptr) text_ = static_cast<char*>(std::memcpy(memory, text_, size_ + 1));
  return memory != nullptr;
}

Text& Text::add(const char* text, std::size_t size) {
  has_overflowed_ |= !reserve(size_ + size);
  if (!has_overflowed_) std::memcpy(text_ + size_, text, size);
  return truncate(has_overflowed_ ? 0 : size_ + size);
}

Text& Text::add_number(unsigned long long number) {
  char digits[20];
  std::size_t start = sizeof digits;
  for (; number != 0 || start == sizeof digits; number /= 10)
    digits[--start] = static_cast<char>('0' + number % 10);
  return add(digits + start, sizeof digits - start);
}

Text& Text::truncate(std::size_t size) {
  size_ = size;
  text_[size] = 0;
  return *this;
}

bool Text::read_link(const char* path) {
  long size = ::syscall(SYS_readlinkat, AT_FDCWD, path, text_, capacity() - 1);
  if (size == static_cast<long>(capacity()) - 1 && reserve(capacity())) return read_link(path);
  return truncate(size > 0 ? size : 0).size() > 0;
}

bool Text::read_name(int descriptor) {
  if (descriptor != AT_FDCWD) {
    constexpr const char* kDeleted = " (deleted)";
    read_link(Text("/proc/self/fd/").add_number(descriptor).get());
    if (ends_with(text_, kDeleted)) truncate(size_ - std::strlen(kDeleted));
  } else {
    long size = ::syscall(SYS_getcwd, text_, capacity());
    if (size < 0 && errno == ERANGE && reserve(capacity())) return read_name(descriptor);
    truncate(size > 0 ? size - 1 : 0);
  }
  return text_[0] == '/';
}

bool ends_with(const char* text, const char* end) {
  std::size_t size = std::strlen(text);
  return size >= std::strlen(end) && std::strcmp(text + size - std::strlen(end), end) == 0;
}

const char* last_component(const char* path) {
  const char* slash = std::strrchr(path, '/');
  return slash == nullptr ? path : slash + 1;
}

File::File(int directory, const char* given, Links links) : given_(given), links_(links) {
  KeepErrno kept;
  if (given == nullptr || *given == 0 || is_git() || (*given != '/' && !path_.read_name(directory))) return;
  if (path_.size() == 1) path_.truncate(0);
  add_components(name_.add(path_.get()), given, [](bool /*is_last*/) {});
  if (name_.size() == 0 || !is_in_any_observer(name_.get())) {
    path_.truncate(0).add(name_.get());
    return;
  }
  add_resolved(given, links != Links::keep_last, 0);
  if (path_.size() == 0) return;
  bool has_link = std::strcmp(name_.get(), path()) != 0;
  // After a link, `..` leads to the parent of its target.
  if (has_link && std::strstr(given, "/..") != nullptr && !is_same_file(name_.get(), path(), 0))
    name_.truncate(0).add(path());
  is_in_step_ = step_observer().covers(name_.get());
  is_in_trial_ = is_private(path()) && (!has_link || is_private(name_.get()) ||
                                        is_inside(name_.get(), trial_observer().fields[kSweep]));
}

void File::add_resolved(const char* text, bool follows_last, int depth) {
  add_components(path_, text, [&](bool is_last) {
    Text target;
    if ((is_last && !follows_last) || depth == kMaxNestedLinks || !read_target(target)) return;
    if (links_ == Links::report && step_observer().covers(path()))
      step_observer().log(Event::read_link, path(), hash_of(target.get()));
    remove_last_component(path_);
    add_resolved(target.get(), true, depth + 1);
  });
}

// Returns whether the path so far is a link. Trials also have their own versions of links.
bool File::read_target(Text& target) {
  if (leads_to_project(path()) || !is_in_any_observer(path())) return false;
  bool is_link = target.read_link(path());
  if ((!is_link && errno != ENOENT) || !is_private(path())) return is_link;
  if (target.read_link(OwnPath(path()).get())) return uses_own_link_ = true;
  if (!is_link || errno == EINVAL) return false;
  if (long writer = other_writer_of(path()); writer >= 0) link_writer_ = writer;
  return target.read_link(path());
}

void File::log(Event event, unsigned long long number) const {
  const char* target = std::strcmp(name_.get(), path()) != 0 ? path() : nullptr;
  if (is_in_step_) step_observer().log(event, name_.get(), number, target);
  bool is_for_steps =
      event == Event::found || event == Event::missed || event == Event::listed || event == Event::read_link;
  if ((is_in_trial_ && !is_for_steps) || event == Event::read_foreign)
    trial_observer().log(event, name_.get(), number, target);
}

}  // namespace troupe::observation
