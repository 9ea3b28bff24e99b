namespace RaftCluster.Chaos.Checks;

/// <summary>A log entry as it is stored on a node's disk.</summary>
/// <param name="Term">Its term.</param>
/// <param name="Kind">Its kind.</param>
/// <param name="PayloadHash">A hash of its payload.</param>
/// <param name="Keys">The keys that it writes.</param>
internal sealed record LoggedEntry(long Term, string Kind, string PayloadHash, IReadOnlyList<string> Keys);

/// <summary>A node's log, read from its disk.</summary>
internal sealed class LogCopy
{
    private readonly Dictionary<long, LoggedEntry> _entries = [];

    /// <summary>The entries, by index.</summary>
    public IReadOnlyDictionary<long, LoggedEntry> Entries => _entries;

    /// <summary>The last index; 0 when there is none.</summary>
    public long Last { get; private set; }

    /// <summary>
    /// The index before the first entry; 0 if the log was never truncated. The entries up to it were dropped because
    /// the rows on disk contain them.
    /// </summary>
    public long Floor { get; private set; }

    /// <summary>What is wrong with it.</summary>
    public List<string> Damage { get; } = [];

    /// <summary>Records the start of a segment. The first segment determines where the log starts.</summary>
    public void Begin(long baseIndex)
    {
        if (Last == 0)
        {
            (Floor, Last) = (baseIndex, baseIndex);
        }
    }

    /// <summary>Adds a record, which replaces the entries at and after its index.</summary>
    public void Write(long index, LoggedEntry entry)
    {
        for (; Last >= index; Last--)
        {
            _entries.Remove(Last);
        }

        _entries.Add(index, entry);
        (Floor, Last) = (Math.Min(Floor, index - 1), index);
    }
}
