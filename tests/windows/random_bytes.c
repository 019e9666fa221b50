/* bcryptprimitives.dll, which Wine 8 lacks.  Rust's standard library, and so cryptography, needs this one function. */

#include <windows.h>

#include <ntsecapi.h>

__declspec(dllexport) BOOL WINAPI
ProcessPrng(BYTE *data, SIZE_T size)
{
    return RtlGenRandom(data, (ULONG)size);
}
