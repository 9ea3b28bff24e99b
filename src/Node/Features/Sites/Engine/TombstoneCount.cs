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
    /// step each second, a pass over a million short records takes about eight minutes.
    /// </summary>
    private const int BytesPerStep = 1 << 20;

    private const int MinRecordBytes = 512;

    /// <summary>After a pass, it skips this many steps for each that it took, so a busy leader rarely scans.</summary>
    private const int RestFactor = 9;

    /// <summary>The keys that the running pass has yet to read; null between two passes.</summary>
    private KeyRange? _remaining;
    private long _counted;

    /// <summary>The rest that is due, in bytes. Each skipped step takes off <see cref="BytesPerStep"/>.</summary>
    private long _rest;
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
            if (_rest >= BytesPerStep || revision == _startedAt)
            {
                _rest = Math.Max(0, _rest - BytesPerStep);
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
            var length = Math.Max(row.Value.Length, MinRecordBytes);
            bytes += length;
            _rest += (long)RestFactor * length;
        }

        _remaining = null;
        Volatile.Write(ref _value, _counted);
    }
}
