using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>The result of a lookup: a value in RocksDB's own memory, valid until it is disposed, or nothing.</summary>
internal readonly unsafe struct PinnedValue(nint slice) : IDisposable
{
    public bool Found => slice != 0;

    /// <summary>The value; only when there is one.</summary>
    public ReadOnlySpan<byte> Bytes
    {
        get
        {
            nuint length;
            var start = RocksApi.rocksdb_pinnableslice_value(slice, &length);
            return new ReadOnlySpan<byte>(start, checked((int)length));
        }
    }

    public void Dispose()
    {
        if (slice != 0)
        {
            RocksApi.rocksdb_pinnableslice_destroy(slice);
        }
    }
}
