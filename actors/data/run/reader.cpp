#include "actors/data/run/reader.h"

#include <utility>

#include "troupe/runtime.h"

namespace troupe::data {
namespace {

const LibraryClasses<Reader> known;

}  // namespace

StoredPart Reader::read(const File& file, const detail::Settings& settings, std::uint64_t number) {
  if (!parts_ || file.path != path_ || number < next_) {
    parts_ = std::make_unique<Parts>(file, settings);
    path_ = file.path;
    next_ = 0;
  }
  for (; next_ < number; ++next_) (void)parts_->next();
  ++next_;
  StoredPart stored{parts_->next()};
  if (!stored.part.text.empty()) stored.text = put(std::exchange(stored.part.text, {}));
  return stored;
}

}  // namespace troupe::data
