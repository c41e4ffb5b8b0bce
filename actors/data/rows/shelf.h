// What was prepared before, by what it is made from: the last 32, each a blob with a name data/TIME-KEY.
//
// Owner: whoever looks. Thread: any; several programs may use one folder of blobs. Errors: as Blobs.
#pragma once

#include <optional>
#include <string>

#include "actors/data/read/files.h"
#include "troupe/blob.h"
#include "troupe/data.h"

namespace troupe::data {

struct Wanted {
  const detail::Chain& chain;
  const Tokeniser& tokeniser;
  std::uint32_t length;
  bool pads;
};
// Changes when a file does, the program, the tokeniser or what is asked for.
std::string key_of(const Wanted& wanted, const std::vector<File>& files);
// The key of a result that lacks damaged files. Lookups never use it, so each run reports the damage.
std::string key_of_incomplete(const std::string& key);

class Shelf {
 public:
  // The blob, which is the youngest then.
  std::optional<std::string> find(const std::string& key);
  std::string add(const std::string& key, const std::string& path);

 private:
  void bind(const std::string& key, const std::string& blob);
  Blobs blobs_;
};

}  // namespace troupe::data
