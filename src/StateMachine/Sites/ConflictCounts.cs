using System.Collections.Concurrent;
using System.Text;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Counts the conflicts (concurrent writes of one row at different sites) in shared tables, for metrics and listings.
/// The thread that applies entries updates it; any thread may read.
/// </summary>
public sealed class ConflictCounts
{
    private readonly ConcurrentDictionary<string, long> _lost = new(StringComparer.Ordinal);
    private readonly long[] _found = new long[ConflictRules.Names.Count];
    private long _open;

    public static ConflictCounts None { get; } = new();

    /// <summary>The number of rows with concurrent versions.</summary>
    public long Open => Interlocked.Read(ref _open);

    /// <summary>The number of stored versions that lost, by table.</summary>
    public IReadOnlyDictionary<string, long> Lost => _lost;

    /// <summary>How many versions came into conflict since the store was opened.</summary>
    public long FoundSinceOpen(ConflictRule rule) => Interlocked.Read(ref _found[(int)rule]);

    /// <summary>Counts versions that came into conflict.</summary>
    internal void Add(ConflictRule rule, int versions) => Interlocked.Add(ref _found[(int)rule], versions);

    /// <summary>
    /// Updates the counts for a row of <see cref="SystemTables.Conflicts"/> that was added or removed.
    /// </summary>
    /// <param name="change">1 or -1; 0 for one that was overwritten.</param>
    internal void OnConflictRowChanged(ReadOnlySpan<byte> key, int change)
    {
        if (change == 0)
        {
            return;
        }

        if (SharedRows.IsLostVersionKey(key))
        {
            // The key starts with the table's name, which a zero byte ends.
            var table = Encoding.UTF8.GetString(key[..key.IndexOf((byte)0)]);
            if (_lost.AddOrUpdate(table, static (_, by) => by, static (_, count, by) => count + by, change) <= 0)
            {
                _ = _lost.TryRemove(table, out _);
            }
        }
        else
        {
            // Any other key is that of an open conflict: a row that has concurrent versions.
            Interlocked.Add(ref _open, change);
        }
    }
}
