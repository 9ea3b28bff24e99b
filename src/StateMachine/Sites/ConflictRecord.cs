using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Encodes the rows of <see cref="SystemTables.Conflicts"/>. Each either marks a shared row that has several concurrent
/// versions (an open conflict), or holds a version that lost a conflict.
/// <code>
/// {"key64":"…","state":"open"}
/// {"key64":"…","state":"lost","noted":1700000000000001,"time":1700000000000000,"site":"0011223344556677","value":{…}}
/// </code>
/// The members of a lost version:
/// <code>
/// noted       when this row was written
/// time, site  the version's stamp; "site" is an origin (a writer id), despite its name
/// value       its value; a delete has none
/// to          optional: its winners, the writes that it lost to; for each origin, the time of the earliest
/// from        optional: the site that sent it as part of a full copy of the table
/// </code>
/// </summary>
public static class ConflictRecord
{
    /// <summary>Encodes the marker of a row with concurrent versions.</summary>
    public static byte[] Open(ReadOnlyMemory<byte> key) => Write(key, "open", lost: null, lostAt: 0);

    /// <summary>Encodes a version that lost.</summary>
    public static byte[] Lost(
        ReadOnlyMemory<byte> key,
        RowVersion lost,
        long lostAt,
        VersionVector? winners = null,
        ulong copiedFrom = 0
    ) => Write(key, "lost", lost, lostAt, winners, copiedFrom);

    /// <summary>
    /// The winners of a lost version: the writes that it lost to. <c>Read</c> and other sites supply a lost version as
    /// a record with that one version, whose vector has only the winners and the version's stamp.
    /// </summary>
    /// <remarks>
    /// For example, B's write at time 5 lost to A's at time 7: the vector is {A: 7, B: 5}, and the winners are {A: 7}.
    /// A winner can have the same origin as the lost version. That happens if a client at that site resolved a conflict
    /// without having read this version.
    /// </remarks>
    public static VersionVector WinnersOf(SharedRecord lost)
    {
        var seen = lost.Versions.Seen;
        var stamp = lost.Versions.Newest!.Stamp;
        // The vector always covers the version itself, so its own origin counts as a winner only with a later write.
        var hasLaterWriteOfOrigin = seen.Has(Stamp.At(stamp.Time + 1, stamp.Origin));
        return hasLaterWriteOfOrigin ? seen : seen.Without(stamp.Origin);
    }

    /// <summary>Adds further winners to those of a stored lost version.</summary>
    /// <returns>All its winners; null if the stored version need not change.</returns>
    public static VersionVector? AddWinners(SharedRecord stored, VersionVector further)
    {
        var recorded = WinnersOf(stored);

        // RowLosses asks only whether a writer had seen any winner. A writer that has not seen an origin's earliest
        // winner has seen no later one either, so the earliest suffices. An entry's Number is its write's time.
        var earliestFirst = recorded.Origins.Concat(further.Origins).OrderBy(static winner => winner.Number);
        var combined = VersionVector.Of(earliestFirst.DistinctBy(static winner => winner.Origin));

        // A version that was stored without winners lost to unknown writes. A partial list would pass for the complete
        // one, so it gets none.
        var hasUnknownWinners = recorded.Origins.IsEmpty;
        return hasUnknownWinners || combined.Equals(recorded) ? null : combined;
    }

    /// <summary>
    /// Decodes a row of the table into the row's key and the version that lost. An open conflict has no version here.
    /// </summary>
    /// <remarks>Its <see cref="SharedRecord.Sender"/> is the site from whose table copy it came.</remarks>
    public static SharedRecord Read(ReadOnlyMemory<byte> stored)
    {
        // The value is nested one level deeper than in its row, so the default depth limit could reject it.
        using var json = JsonDocument.Parse(stored, new JsonDocumentOptions { MaxDepth = int.MaxValue });
        var root = json.RootElement;
        var key = root.GetProperty("key64").GetBytesFromBase64();
        if (!root.TryGetProperty("time", out var time))
        {
            return new SharedRecord(key, RowVersions.None);
        }

        var stamp = Stamp.At(time.GetInt64(), SiteNames.ParseOrigin(root.GetProperty("site").GetString()!));
        var seen = root.TryGetProperty("to", out var winners)
            ? VersionVector.Of(
                winners
                    .EnumerateObject()
                    .Select(static winner => (SiteNames.ParseOrigin(winner.Name), winner.Value.GetInt64()))
            )
            : VersionVector.Empty;
        var content = root.TryGetProperty("value", out var value) ? JsonMarshal.GetRawUtf8Value(value).ToArray() : null;
        return new SharedRecord(key, RowVersions.Of(seen, [new RowVersion(stamp, IsDelete: content is null, content)]))
        {
            Sender = root.TryGetProperty("from", out var source) ? SiteNames.ParseOrigin(source.GetString()!) : 0,
        };
    }

    private static byte[] Write(
        ReadOnlyMemory<byte> key,
        string state,
        RowVersion? lost,
        long lostAt,
        VersionVector? winners = null,
        ulong from = 0
    )
    {
        var json = new RowJson();
        json.Begin('{');
        json.Member("key64", Convert.ToBase64String(key.Span));
        json.Member("state", state);
        if (lost is not null)
        {
            json.Member("noted", lostAt);
            json.Member("time", lost.Stamp.Time);
            json.Member("site", lost.Stamp.Origin.ToString("x16", NumberFormatInfo.InvariantInfo));
            if (winners is { Origins.IsEmpty: false })
            {
                json.Begin('{', "to");
                foreach (var (origin, time) in winners.Origins)
                {
                    json.Member(origin.ToString("x16", NumberFormatInfo.InvariantInfo), time);
                }

                json.End('}');
            }

            if (from != 0)
            {
                json.Member("from", from.ToString("x16", NumberFormatInfo.InvariantInfo));
            }

            if (!lost.IsDelete)
            {
                json.Raw("value", lost.Content.Span);
            }
        }

        json.End('}');
        return json.ToArray();
    }
}
