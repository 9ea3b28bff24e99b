using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

internal sealed class RocksException : Exception
{
    private RocksException(string message)
        : base(message) { }

    /// <summary>Throws the error that a native call returned, unless it is 0.</summary>
    public static void ThrowOn(nint error)
    {
        if (error != 0)
        {
            throw From(error);
        }
    }

    /// <summary>Reads an error, and frees it.</summary>
    public static RocksException From(nint error)
    {
        var message = Marshal.PtrToStringUTF8(error) ?? "";
        RocksApi.rocksdb_free(error);
        return new RocksException(PinnedDirectory.Describe(message));
    }
}
