// Reads, writes and hashes the files of a run. Any thread. Errors: Failure, which names the file.
#pragma once

#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

struct evp_md_ctx_st;

namespace troupe::finetune {

using Json = nlohmann::ordered_json;

// Accepts a byte order mark and UTF-16, and at most 16 MiB.
std::string read_text_file(const std::filesystem::path& path);
Json read_json_object(const std::filesystem::path& path);
// The file is replaced in one step.
void write_text_file(const std::filesystem::path& path, const std::string& text);
void write_json_file(const std::filesystem::path& path, const Json& value);

class Sha256 {
 public:
  Sha256();
  void add(std::string_view bytes);
  std::string finish();  // Returns hexadecimal digits, as sha256sum prints them.

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> state_;
};

std::string sha256_of_file(const std::filesystem::path& path);

}  // namespace troupe::finetune
