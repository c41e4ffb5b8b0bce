#include "core/base/throws_error.h"

namespace troupe {

ThrowsError::ThrowsError(Error error)
    : error_(std::make_shared<const Error>(std::move(error))),
      text_(std::make_shared<const std::string>(error_->describe())) {}

namespace {

std::string bounded_text(const char* text) {
  if (text == nullptr) return "an exception without a message";
  return shortened_message(text);
}

}  // namespace

std::string exception_text() {
  try {
    throw;
  } catch (const std::exception& e) {
    return bounded_text(e.what());
  } catch (const std::string& text) {
    return shortened_message(text);
  } catch (const char* text) {
    return bounded_text(text);
  } catch (...) {
    return "an exception of unknown type";
  }
}

Error codec_error(ErrorKind otherwise, const char* what) {
  try {
    throw;
  } catch (const ThrowsError& e) {
    return e.error();
  } catch (...) {
    return Error(otherwise, std::string(what) + ": " + exception_text());
  }
}

}  // namespace troupe
