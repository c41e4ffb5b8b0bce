// The name under which the head keeps the uploaded directory of a program.
#pragma once

namespace troupe {

// The head drops the upload with this name when the program and its last actor have ended. Workers do not
// get the variable, because the programs that they start do not own the upload.
inline constexpr const char* kUploadNameVariable = "TROUPE_UPLOAD_NAME_V1";
inline constexpr const char* kUploadNamePrefix = "uploads/";

}  // namespace troupe
