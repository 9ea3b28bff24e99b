using System.Text.Json;

namespace RaftCluster.StateMachine.Sites;

/// <summary>The steps of a failover from eu to us, and of its failback. They only advance.</summary>
public enum FailoverPhase
{
    /// <summary>us catches up, while eu still writes.</summary>
    Preparing,

    /// <summary>eu must stop writing, and hand its homes over. A forced failover starts here.</summary>
    Stopping,

    /// <summary>eu has done so, and us fetches its last writes.</summary>
    Stopped,

    /// <summary>us serves. Only an operator ends this phase.</summary>
    Standby,

    /// <summary>eu catches up, while us still writes.</summary>
    Returning,

    /// <summary>eu has caught up, and us must hand the homes back.</summary>
    Ready,

    /// <summary>us has done so, and eu fetches its last writes.</summary>
    Returned,

    /// <summary>eu serves again. The record stays, so that no site brings an earlier phase back.</summary>
    Ended,
}

/// <summary>The row <c>$failovers</c>, which the leader writes. It stores the phases as numbers.</summary>
internal sealed class FailoverRow
{
    /// <param name="value">Empty if there is no row.</param>
    public FailoverRow(ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            return;
        }

        var root = JsonElement.Parse(value);
        StandbyOf = root.TryGetProperty("standbyOf", out var active) ? active.GetString() : null;
        ChangedAt = root.TryGetProperty("changedAt", out var changed) ? changed.GetInt64() : 0;
        foreach (var one in root.GetProperty("all").EnumerateArray())
        {
            var phase = (FailoverPhase)one.GetProperty("phase").GetInt32();
            var (turn, isForced) = (one.GetProperty("turn").GetInt64(), one.GetProperty("isForced").GetBoolean());
            All.Add((Text(one, "site"), Text(one, "to"), turn, phase, isForced));
        }

        foreach (var home in root.GetProperty("taken").EnumerateArray())
        {
            Taken.Add((Text(home, "from"), SiteNames.ParseOrigin(Text(home, "base")), Text(home, "prefix")));
        }

        foreach (var home in root.TryGetProperty("kept", out var kept) ? kept.EnumerateArray() : default)
        {
            Kept.Add((SiteNames.ParseOrigin(Text(home, "base")), Text(home, "prefix")));
        }

        foreach (var one in root.TryGetProperty("drained", out var drained) ? drained.EnumerateArray() : default)
        {
            Drained.Add((Text(one, "site"), one.GetProperty("turn").GetInt64()));
        }

        foreach (var one in root.TryGetProperty("replaced", out var replaced) ? replaced.EnumerateArray() : default)
        {
            Replaced.Add((Text(one, "site"), Text(one, "to")));
        }

        static string Text(JsonElement of, string name) => of.GetProperty(name).GetString()!;
    }

    public static FailoverRow None { get; } = new([]);

    public string? StandbyOf { get; }

    /// <summary>When a phase last changed here, in microseconds since 1970; 0 if that is not known.</summary>
    public long ChangedAt { get; }

    /// <summary>Each site's last failover.</summary>
    public List<(string Site, string To, long Turn, FailoverPhase Phase, bool IsForced)> All { get; } = [];

    /// <summary>The earlier failovers of standbys, which last until the failback too.</summary>
    public List<(string Site, string To)> Replaced { get; } = [];

    /// <summary>The homes that this site hands back in a failback.</summary>
    public HashSet<(string From, ulong Base, string Prefix)> Taken { get; } = [];

    /// <summary>This site's own homes in the tables of <see cref="Taken"/>, before it took any.</summary>
    public HashSet<(ulong Base, string Prefix)> Kept { get; } = [];

    /// <summary>The forced failovers whose standby's last writes have arrived.</summary>
    public HashSet<(string Site, long Turn)> Drained { get; } = [];

    public static FailoverRow Of(Row? row) => row is null ? None : new(row.Value.Span);
}
