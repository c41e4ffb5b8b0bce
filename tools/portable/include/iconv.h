// Selects glibc's converters, as in the other builds. The toolchain's GNU libiconv would hide them, and
// treats some encodings differently.
#include_next <iconv.h>

#if defined(_LIBICONV_VERSION) && defined(iconv_open)
#undef iconv_open
#undef iconv
#undef iconv_close

extern "C" {
iconv_t iconv_open(const char* to, const char* from);
size_t iconv(iconv_t converter, char** in, size_t* in_left, char** out, size_t* out_left);
int iconv_close(iconv_t converter);
}
#endif
