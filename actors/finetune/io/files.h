// Reads and writes the files of a run. Any thread. Errors: Failure, which names the file.
#pragma once

#include <filesystem>
#include <nlohmann/json.hpp>
#include <string>

namespace troupe::finetune {

using Json = nlohmann::ordered_json;

// Accepts at most 16 MiB of UTF-8, with or without a byte order mark.
std::string read_text_file(const std::filesystem::path& path);
Json read_json_object(const std::filesystem::path& path);
// The file is replaced in one step.
void write_text_file(const std::filesystem::path& path, const std::string& text);
void write_json_file(const std::filesystem::path& path, const Json& value);

}  // namespace troupe::finetune
