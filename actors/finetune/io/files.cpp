#include "actors/finetune/io/files.h"

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::finetune {

std::string read_text_file(const std::filesystem::path& path) {
  constexpr std::size_t kMaxSize = 16 << 20;
  return text::to_utf8(checked(read_file(path, kMaxSize)), path.string());
}

Json read_json_object(const std::filesystem::path& path) {
  try {
    Json value = Json::parse(read_text_file(path));
    if (!value.is_object())
      throw_invalid("{} must contain a JSON object, got {}", path.string(), value.type_name());
    return value;
  } catch (const Json::exception& error) {
    throw_invalid("{} is not valid JSON: {}", path.string(), error.what());
  }
}

void write_text_file(const std::filesystem::path& path, const std::string& text) {
  checked(replace_file(path, text, {.mode = kSharedFileMode}));
}

void write_json_file(const std::filesystem::path& path, const Json& value) {
  write_text_file(path, text::dump_json(value, 2) + "\n");
}

}  // namespace troupe::finetune
