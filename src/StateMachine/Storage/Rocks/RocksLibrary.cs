using System.Reflection;
using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <summary>
/// Finds RocksDB's native library: the one for glibc, or the one for musl where that can't be loaded.
/// </summary>
internal static class RocksLibrary
{
    private static readonly Lazy<string?> _failure = new(() =>
    {
        NativeLibrary.SetDllImportResolver(typeof(RocksApi).Assembly, Resolve);
        // Configure the C allocator before RocksDB allocates anything.
        NativeHeap.Tune();
        try
        {
            // The first call loads the library, and this one does nothing else.
            RocksApi.rocksdb_free(0);
            return null;
        }
        catch (Exception failed) when (failed is DllNotFoundException or BadImageFormatException)
        {
            var (file, needs) =
                OperatingSystem.IsWindows() ? ("rocksdb.dll", "the x64 build of .NET, also on Arm")
                : OperatingSystem.IsMacOS() ? ("librocksdb.dylib", "an x64 or arm64 Mac")
                : ("librocksdb.so", "glibc 2.34 or later, on x64 or arm64");
            return $"can't load RocksDB's library {file}. It must be installed with the node in "
                + $"{AppContext.BaseDirectory}, and needs {needs}";
        }
    });

    /// <summary>Must be called before any function of <see cref="RocksApi"/>.</summary>
    /// <exception cref="DllNotFoundException">The library can't be loaded.</exception>
    public static void Initialize()
    {
        if (Load() is { } failure)
        {
            throw new DllNotFoundException(failure);
        }
    }

    /// <returns>Why the library can't be loaded; null if it was.</returns>
    public static string? Load() => _failure.Value;

    /// <returns>0 if it is not found. The runtime then searches by itself.</returns>
    private static nint Resolve(string name, Assembly assembly, DllImportSearchPath? path)
    {
        if (name != RocksApi.Library)
        {
            return 0;
        }

        if (NativeLibrary.TryLoad(name, assembly, path, out var library))
        {
            return library;
        }

        return NativeLibrary.TryLoad(name + "-musl", assembly, path, out library) ? library : 0;
    }
}
