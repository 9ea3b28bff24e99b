using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Counts the tombstones of all shared tables for a metric, on the leader. The sweep can't do that, because it pauses
/// while a site is away, which is when tombstones pile up.
/// </summary>
internal sealed class TombstoneCount(IStateMachine store)
{
    /// <summary>
    /// One step reads about this many bytes, and counts each record as at least <see cref="MinRecordBytes"/>. With a
    /// step each second, a million short records take about eight minutes.
    /// </summary>
    private const int BytesPerStep = 1 << 20;

    private const int MinRecordBytes = 512;

    /// <summary>The keys that the running pass has yet to read; null between two passes.</summary>
    private KeyRange? _remaining;
    private long _counted;
    private long _value = -1;

    /// <summary>The revision at which the last pass began. The next pass waits for a later one.</summary>
    private long _startedAt = -1;

    /// <summary>The result of the last complete pass; null before the first.</summary>
    public long? Value => Volatile.Read(ref _value) is >= 0 and var value ? value : null;

    /// <summary>Reads the next records. No read view is held between two steps.</summary>
    public void Step()
    {
        using var rows = store.Read();
        var revision = rows.Position.Revision;
        if (_remaining is null)
        {
            if (revision == _startedAt)
            {
                return;
            }

            (_startedAt, _counted) = (revision, 0);
        }

        var bytes = 0L;
        foreach (var row in rows.Range(SystemTables.Versions, _remaining ?? KeyRange.All, revision))
        {
            if (bytes >= BytesPerStep)
            {
                _remaining = KeyRange.All with { Start = row.Key };
                return;
            }

            // A key that ends with its table's name holds the vector of the forgotten tombstones.
            var isOfRow = row.Key.Span.IndexOf((byte)0) < row.Key.Length - 1;
            _counted += isOfRow && SharedRecord.Read(row.Value).IsDeleted ? 1 : 0;
            bytes += Math.Max(row.Value.Length, MinRecordBytes);
        }

        _remaining = null;
        Volatile.Write(ref _value, _counted);
    }
}
