// data_probe: troupe::data as a command, for the tests.
//
//   data_probe records [--column NAME] [--unit paragraph|document] [--encoding NAME] [--aside FILE] [--strict]
//                      [--separator CHARACTER]
//                      [--cpus N] [--in DIR] [--quoting none|standard] [--as-text] [--skip-damaged]
//                      [--slow] [--equal] [--similar 0.8] PATH…    each record as JSON, then the report
//   data_probe tokens TOKENIZER FILE                  the tokens of the whole file, a line each
//   data_probe stream TOKENIZER FILE                  the file, encoded and then decoded token by token
//   data_probe learn SIZE TOKENIZER PATH…             writes a tokenizer
//   data_probe batches TOKENIZER LENGTH ROWS SEED PATH…   the tokens of each batch on a line
//   data_probe pass TOKENIZER pack|pad LENGTH PATH…   builds batches and prints the bytes read so far
//   data_probe prepare TOKENIZER PATH [--rebuild]   the text of each prepared row on a line
//   data_probe api MODE PATH…                         see records_probe.h
#include <troupe/data.h>
#include <troupe/runtime.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "records_probe.h"

namespace {

namespace data = troupe::data;
using nlohmann::json;

std::string slowly(const std::string& text) {
  ::usleep(200);
  return text;
}
bool is_wanted(const std::string& text) { return text.find("unwanted") == text.npos; }
std::string checked(const std::string& text) {
  if (text.find("trap") != text.npos) throw std::runtime_error("it is a trap");
  if (text == "throws 7") throw 7;
  if (text == "ends its process") std::raise(SIGKILL);
  return text;
}

int records(std::vector<std::string> words) {
  auto options = data::ReadOptions().max_dropped_fraction(0.5);
  std::vector<std::string> places;
  bool is_slow = false, drops_equal = false;
  double similarity = 0;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--column")
      options.column(words.at(++i));
    else if (word == "--encoding")
      options.encoding(words.at(++i));
    else if (word == "--separator")
      options.separator(words.at(++i).at(0));
    else if (word == "--aside")
      options.bad_records_path(words.at(++i));
    else if (word == "--unit")
      options.unit(words.at(++i) == "document" ? data::Unit::document : data::Unit::paragraph);
    else if (word == "--cpus")
      options.cpus(std::stod(words.at(++i)));
    else if (word == "--in")
      std::filesystem::current_path(words.at(++i));
    else if (word == "--quoting")
      options.quoting(words.at(++i) == "none" ? data::Quoting::none : data::Quoting::standard);
    else if (word == "--skip-damaged")
      options.skip_damaged_files();
    else if (word == "--as-text")
      options.format(data::Format::text);
    else if (word == "--strict")
      options.strict();
    else if (word == "--slow")
      is_slow = true;
    else if (word == "--equal")
      drops_equal = true;
    else if (word == "--similar")
      similarity = std::stod(words.at(++i));
    else
      places.push_back(word);
  }
  auto texts = data::read(places, options).filter<&is_wanted>().map<&checked>();
  if (is_slow) texts = texts.map<&slowly>();
  if (drops_equal) texts = texts.deduplicate();
  if (similarity > 0) texts = texts.deduplicate(similarity, 2);
  data::Report report = texts.for_each([](std::string_view text) {
    std::printf("%s\n", json(text).dump().c_str());
    std::fflush(stdout);
  });
  json broken = json::array();
  for (auto& one : report.examples) broken.push_back({one.file, one.line, one.problem});
  std::printf("%s\n", json{{"records", report.records},
                           {"filtered", report.filtered},
                           {"duplicates", report.duplicates},
                           {"broken", report.broken},
                           {"skipped_files", report.skipped_files},
                           {"damaged_files", report.damaged_files},
                           {"examples", broken}}
                          .dump()
                          .c_str());
  return 0;
}

int tokens(const std::vector<std::string>& words) {
  std::ostringstream text;
  text << std::ifstream(words.at(1), std::ios::binary).rdbuf();
  std::string out;
  for (data::Token token : data::Tokenizer::load(words.at(0)).encode(text.str()))
    out += std::to_string(token) + "\n";
  return std::fwrite(out.data(), 1, out.size(), stdout) == out.size() ? 0 : 1;
}

int stream(const std::vector<std::string>& words) {
  std::ostringstream text;
  text << std::ifstream(words.at(1), std::ios::binary).rdbuf();
  auto tokenizer = data::Tokenizer::load(words.at(0));
  data::TokenReader reader(tokenizer);
  for (data::Token token : tokenizer.encode(text.str())) std::fputs(reader.add(token).c_str(), stdout);
  return 0;
}

int learn(const std::vector<std::string>& words) {
  data::read({words.begin() + 2, words.end()})
      .train_tokenizer(static_cast<std::uint32_t>(std::stoul(words.at(0))))
      .save(words.at(1));
  return 0;
}

int batches(const std::vector<std::string>& words) {
  auto number = [&](std::size_t i) { return static_cast<std::uint32_t>(std::stoul(words.at(i))); };
  auto rows = data::read({words.begin() + 4, words.end()})
                  .filter<&is_wanted>()
                  .tokenize(data::Tokenizer::load(words.at(0)))
                  .pack(number(1));
  if (number(3) > 0) rows = rows.shuffle(number(3));
  for (const data::Batch& batch : rows.batch(number(2))) {
    for (std::int32_t token : batch.tokens.span<const std::int32_t>()) std::printf("%d ", token);
    std::printf("\n");
  }
  return 0;
}

// The filter's inputs come from the environment, so that the workers see them too.
bool is_allowed(const std::string& text) {
  const char* min_size = std::getenv("PROBE_MIN_SIZE");
  if (min_size != nullptr && text.size() < std::stoul(min_size)) return false;
  const char* blocklist = std::getenv("PROBE_BLOCKLIST");
  std::ifstream blocked(blocklist == nullptr ? "" : blocklist);
  for (std::string line; std::getline(blocked, line);)
    if (line == text) return false;
  return true;
}

bool lacks_all(std::string_view text, const std::vector<std::string>& words) {
  return std::ranges::none_of(words, [&](const std::string& word) { return text.find(word) != text.npos; });
}
std::string with_suffix(const std::string& text, const std::string& suffix, int count) {
  std::string out = text;
  for (int i = 0; i < count; ++i) out += suffix;
  return out;
}

int prepare(const std::vector<std::string>& words) {
  auto tokenizer = data::Tokenizer::load(words.at(0));
  auto options = data::ReadOptions().max_dropped_fraction(0.5);
  if (std::getenv("PROBE_SKIP_DAMAGED") != nullptr) options.skip_damaged_files();
  if (const char* path = std::getenv("PROBE_BAD_RECORDS")) options.bad_records_path(path);
  auto texts = data::read(words.at(1), options).filter<&is_allowed>().map<&checked>();
  if (const char* min_size = std::getenv("PROBE_MIN_SIZE")) texts = texts.depends_on_value(min_size);
  if (const char* blocklist = std::getenv("PROBE_BLOCKLIST")) texts = texts.depends_on_file(blocklist);
  if (const char* word = std::getenv("PROBE_WITHOUT"))
    texts = texts.filter<&lacks_all>(std::vector<std::string>{word});
  if (const char* suffix = std::getenv("PROBE_SUFFIX")) texts = texts.map<&with_suffix>(suffix, 2);
  auto rows = texts.tokenize(tokenizer).pad(64);
  data::Prepared prepared = words.back() == "--rebuild" ? rows.rebuild() : rows.prepare();
  for (std::uint64_t row = 0; row < prepared.rows(); ++row) {
    data::Batch batch = prepared.take({&row, 1});
    for (std::int32_t id : batch.tokens.span<const std::int32_t>())
      if (auto token = static_cast<data::Token>(id); token != tokenizer.eos_id())
        std::fputs(tokenizer.bytes(token).c_str(), stdout);
    std::puts("");
  }
  return 0;
}

int pass(const std::vector<std::string>& words) {
  auto options = data::ReadOptions().on_progress([](const data::Report& now) {
    std::puts(std::to_string(now.bytes).c_str());
    std::fflush(stdout);
  });
  auto all = data::read({words.begin() + 3, words.end()}, options)
                 .filter<&is_wanted>()
                 .tokenize(data::Tokenizer::load(words.at(0)));
  auto length = static_cast<std::uint32_t>(std::stoul(words.at(2)));
  std::int64_t rows = 0;
  for (const data::Batch& batch : (words[1] == "pad" ? all.pad(length) : all.pack(length)).batch(32))
    rows += batch.tokens.size(0);
  std::getchar();  // The test now measures the memory use.
  return rows > 0 ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  std::string what = words.empty() ? "" : words[0];
  try {
    if (what == "tokens") return tokens({words.begin() + 1, words.end()});
    if (what == "stream") return stream({words.begin() + 1, words.end()});
    if (what == "api") {
      probe_records_api(argc, argv);
      return 0;
    }
    troupe::Runtime runtime(argc, argv);
    if (what == "records") return records({words.begin() + 1, words.end()});
    if (what == "prepare") return prepare({words.begin() + 1, words.end()});
    if (what == "pass") return pass({words.begin() + 1, words.end()});
    if (what == "learn") return learn({words.begin() + 1, words.end()});
    if (what == "batches") return batches({words.begin() + 1, words.end()});
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "%s\n", failure.what());
    return 1;
  }
  return 2;
}
