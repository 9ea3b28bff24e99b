using System.Collections.Concurrent;

namespace RaftCluster.Chaos.Documents;

/// <summary>One letter that was typed, or its removal.</summary>
internal readonly record struct Edit(long Client, long Clock, bool IsRemoval)
{
    /// <summary>The letter is derived from its client and clock, so that a reader can check it.</summary>
    public byte Letter => (byte)('a' + ((Client + Clock) % 26));
}

/// <summary>
/// The edits that must not be lost: those that were confirmed as saved, or that another editor has seen.
/// </summary>
internal sealed class PromisedEdits
{
    private readonly ConcurrentDictionary<Edit, long> _edits = new();
    private long _now;

    public int Count => _edits.Count;

    /// <summary>A moment, for <see cref="MissingIn"/>.</summary>
    public long Now => Interlocked.Increment(ref _now);

    public void Add(IEnumerable<Edit> edits)
    {
        foreach (var edit in edits)
        {
            _ = _edits.TryAdd(edit, Now);
        }
    }

    /// <summary>The edits that were confirmed before a given time, and that an editor lacks.</summary>
    public List<Edit> MissingIn(HashSet<Edit> state, long before) =>
        [.. _edits.Where(edit => edit.Value < before && !state.Contains(edit.Key)).Select(static edit => edit.Key)];
}
