// Counts on the standard headers that came along with the first release.
#include <troupe/troupe.h>

int main() {
  std::vector<int> numbers{2, 1};
  std::ranges::sort(numbers);
  assert(numbers[0] == 1);
  std::condition_variable().notify_all();
  std::signal(SIGPIPE, SIG_IGN);
  std::cout << std::setw(8) << std::any(::getpid()).has_value() << "\n";
}
