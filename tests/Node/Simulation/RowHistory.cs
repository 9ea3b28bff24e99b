using System.Text;

namespace RaftCluster.Tests.Simulation;

/// <summary>A put or a delete, as its client saw it.</summary>
/// <param name="value">A value that no other write has; null for a delete.</param>
/// <param name="start">When it was sent.</param>
internal sealed class RowWrite(string? value, TimeSpan start)
{
    public string? Value => value;

    public TimeSpan Start => start;

    /// <summary>The versions whose context it sent.</summary>
    public IReadOnlyList<string> Replaces { get; init; } = [];

    public TimeSpan AcknowledgedAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>When its node responded or ended. It has got its timestamp by then, or never gets one.</summary>
    public TimeSpan EndedAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>When a linearizable read first showed it.</summary>
    public TimeSpan ShownAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>Whether the response said that nothing was done.</summary>
    public bool IsRejected { get; set; }

    /// <summary>Whether a disk was lost that may have been the only one with it.</summary>
    public bool MayBeLost { get; set; }

    /// <summary>From this time on it is known to have happened.</summary>
    public TimeSpan DoneAt => AcknowledgedAt < ShownAt ? AcknowledgedAt : ShownAt;
}

/// <summary>The requests for one row. It judges each read by the promise of the row's table.</summary>
internal sealed class RowHistory(string key, Promise promise, bool keepsVersions, TimeSpan skew)
{
    // A row begins as deleted.
    private readonly List<RowWrite> _writes =
    [
        new(null, TimeSpan.FromDays(-2)) { AcknowledgedAt = TimeSpan.FromDays(-1) },
    ];
    private readonly List<(string? Value, TimeSpan Start, TimeSpan End)> _linearizableReads = [];

    /// <summary>How many of the first writes have reached all replicas, or never will.</summary>
    private int _spread = 1;

    public string Key => key;

    public byte[] KeyBytes { get; } = Encoding.UTF8.GetBytes(key);

    /// <summary>The requests in words, for the report of a failure.</summary>
    public List<string> Lines { get; } = [];

    private bool WritesToOneDisk => promise is Promise.ReadAll or Promise.Sloppy;

    /// <summary>Of two writes that are further apart, the later one has the later timestamp.</summary>
    private TimeSpan ClockMargin => skew + TimeSpan.FromMilliseconds(1);

    /// <summary>Only clocks order writes with w=1.</summary>
    private TimeSpan Margin => WritesToOneDisk ? ClockMargin : TimeSpan.Zero;

    public void Add(RowWrite write) => _writes.Add(write);

    public void NoteEqualReplicas() => _spread = _writes.Count;

    public void NoteLostDisk()
    {
        if (WritesToOneDisk)
        {
            _writes[_spread..].ForEach(write => write.MayBeLost = true);
        }
    }

    /// <summary>Notes what a linearizable read has shown: no later read may show less.</summary>
    public void NoteShown(string? value, TimeSpan start, TimeSpan end)
    {
        _linearizableReads.Add((value, start, end));
        if (value is not null && _writes.Find(write => write.Value == value) is { } shown && shown.ShownAt > end)
        {
            shown.ShownAt = end;
        }
    }

    /// <summary>Judges a read that has just ended.</summary>
    /// <param name="shown">The versions that it shows; none for a missing row.</param>
    /// <param name="start">When it was sent.</param>
    /// <param name="mustBeFresh">Whether the promise covers its age.</param>
    /// <returns>What is wrong with it; null for nothing.</returns>
    public string? Judge(IReadOnlyList<string> shown, TimeSpan start, bool mustBeFresh)
    {
        if (
            shown.FirstOrDefault(value => !_writes.Exists(write => write.Value == value && !write.IsRejected)) is
            { } alien
        )
        {
            return $"shows {alien}, which nobody wrote, or whose write was rejected";
        }

        if (!mustBeFresh)
        {
            return null;
        }

        return keepsVersions ? JudgeVersions(shown, start) : JudgeNewest(shown is [var only] ? only : null, start);
    }

    private string? JudgeNewest(string? shown, TimeSpan start)
    {
        if (_writes.Exists(write => write.Value == shown && !write.IsRejected && !IsReplaced(write, start)))
        {
            return null;
        }

        return shown is null
            ? "shows no row, so an acknowledged write is lost"
            : $"shows {shown}, which was replaced or deleted before";
    }

    /// <summary>Whether something else was written or shown wholly after a write, and before a time.</summary>
    private bool IsReplaced(RowWrite write, TimeSpan before) =>
        _writes.Exists(other =>
            other.Value != write.Value
            && !other.MayBeLost
            && other.Start - Margin > write.DoneAt
            && other.AcknowledgedAt < before
        )
        || _linearizableReads.Exists(read =>
            read.Value != write.Value && read.Start > write.DoneAt && read.End < before
        )
        || (write.Value is null && HasPutWithLaterTimestamp(write, before));

    /// <summary>
    /// A delete with an unknown outcome may arrive at any time, but it keeps its timestamp and loses to such a put. The
    /// reverse does not hold: a late put may find that the tombstone of a later delete is forgotten.
    /// </summary>
    private bool HasPutWithLaterTimestamp(RowWrite delete, TimeSpan before) =>
        _writes.Exists(put =>
            put is { Value: not null, MayBeLost: false }
            && put.Start - ClockMargin > delete.EndedAt
            && put.DoneAt < before
        );

    private string? JudgeVersions(IReadOnlyList<string> shown, TimeSpan start)
    {
        var certain = _writes.FindAll(write => write.AcknowledgedAt < start && !write.MayBeLost);
        if (certain.SelectMany(write => write.Replaces).FirstOrDefault(shown.Contains) is { } returned)
        {
            return $"shows {returned}, which was replaced or deleted before";
        }

        var mayBeGone = _writes.Where(write => !write.IsRejected).SelectMany(write => write.Replaces);
        return
            certain.Select(write => write.Value).OfType<string>().Except(shown).Except(mayBeGone).FirstOrDefault()
                is { } lost
            ? $"lacks {lost}, which was acknowledged, and which nobody has replaced"
            : null;
    }
}
