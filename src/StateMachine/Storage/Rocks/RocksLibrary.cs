using System.Reflection;
using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <summary>
/// Finds RocksDB's native library: the one for glibc, or the one for musl where that can't be loaded.
/// </summary>
internal static class RocksLibrary
{
    private static readonly Lazy<bool> _initialized = new(() =>
    {
        NativeLibrary.SetDllImportResolver(typeof(RocksApi).Assembly, Resolve);
        // Configure the C allocator before RocksDB allocates anything.
        NativeHeap.Tune();
        return true;
    });

    /// <summary>Must be called before any function of <see cref="RocksApi"/>.</summary>
    public static void Initialize() => _ = _initialized.Value;

    /// <summary>
    /// Loads the library now, if it is there, to save time later. If it is missing, its first use reports that.
    /// </summary>
    public static void Load() => _ = Resolve(RocksApi.Library, typeof(RocksApi).Assembly, path: null);

    /// <returns>
    /// 0 if it is not found. The runtime then searches by itself, and reports the paths that it tried.
    /// </returns>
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
