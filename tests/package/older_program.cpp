// Counts on the standard headers that came along with the first release, and serialises a standard type that
// it did not know.
#include <troupe/troupe.h>

#include <complex>

namespace cereal {
template <class Archive>
void serialize(Archive& archive, std::complex<float>& value) {
  archive(reinterpret_cast<float (&)[2]>(value));
}
}  // namespace cereal

int main() {
  troupe::Writer bytes;
  troupe::encode(bytes, std::complex<float>());
  std::vector<int> numbers{2, 1};
  std::ranges::sort(numbers);
  assert(numbers[0] == 1);
  std::condition_variable().notify_all();
  std::signal(SIGPIPE, SIG_IGN);
  std::cout << std::setw(8) << std::any(::getpid()).has_value() << "\n";
}
