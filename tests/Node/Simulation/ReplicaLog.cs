using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// A replica's log without a thread. An entry is durable at once, and only <see cref="Save"/> writes its file.
/// </summary>
internal sealed class ReplicaLog : IRaftLog
{
    private readonly List<LogEntry> _entries = [];
    private readonly string _path;

    public ReplicaLog(string folder)
    {
        _path = Path.Combine(Directory.CreateDirectory(folder).FullName, "entries");
        using var reader = new BinaryReader(File.Open(_path, FileMode.OpenOrCreate));
        for (var length = reader.BaseStream.Length; reader.BaseStream.Position < length; )
        {
            Append(term: 1, LogEntryKind.Command, reader.ReadBytes(reader.ReadInt32()));
        }
    }

    /// <summary>Gets each new entry, before the replica applies it to its store.</summary>
    public Action<ReadOnlyMemory<byte>>? OnStore { get; set; }

    public long FirstIndex => 1;

    public long LastIndex => _entries.Count;

    public long SyncedIndex => LastIndex;

    public SyncTimes Syncs { get; } = new();

    public Task ProbeAsync() => Task.CompletedTask;

    public long? TermAt(long index) => index <= LastIndex ? 1 : null;

    public long Append(long term, LogEntryKind kind, ReadOnlyMemory<byte> payload)
    {
        _entries.Add(new LogEntry(LastIndex + 1, term, kind, payload.ToArray()));
        return LastIndex;
    }

    public ValueTask<bool> StoreAsync(ReadOnlySpan<LogEntry> entries, long last, long committed)
    {
        foreach (var entry in entries)
        {
            OnStore?.Invoke(entry.Payload);
            Append(entry.Term, entry.Kind, entry.Payload);
        }

        return SyncAsync(last);
    }

    public ValueTask<bool> SyncAsync(long index) => new(true);

    public IReadOnlyList<LogEntry> Read(long first, long last, int maximumBytes) =>
        _entries[(int)(first - 1)..(int)last];

    public void DropBefore(long index)
    {
        // A log may keep more than it must.
    }

    public long FirstIndexRetaining(long bytes) => FirstIndex;

    public long BytesFrom(long index) => _entries.Skip((int)index - 1).Sum(entry => (long)entry.Payload.Length);

    public ValueTask ResetAsync(long index, long term) => throw new NotSupportedException();

    public void Save()
    {
        using var writer = new BinaryWriter(File.Create(_path));
        foreach (var entry in _entries)
        {
            writer.Write(entry.Payload.Length);
            writer.Write(entry.Payload.Span);
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}
