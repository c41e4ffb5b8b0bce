#include "actors/data/run/reader.h"

#include "troupe/runtime.h"

namespace troupe::data {
namespace {

const LibraryClasses<Reader> known;

}  // namespace

Part Reader::read(const File& file, const detail::Settings& settings, std::uint64_t number) {
  if (!parts_ || file.path != path_ || number < next_) {
    parts_ = std::make_unique<Parts>(file, settings);
    path_ = file.path;
    next_ = 0;
  }
  for (; next_ < number; ++next_) (void)parts_->next();
  ++next_;
  return parts_->next();
}

}  // namespace troupe::data
