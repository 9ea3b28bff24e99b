using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Validates the changes that arrive from another site before they enter the Raft log, where every replica must be able
/// to apply them. It also tells which of them are new here.
/// </summary>
internal static class IncomingChanges
{
    /// <summary>How far another site's times may be ahead. Its writes would win all conflicts for that long.</summary>
    public static readonly TimeSpan MaxClockLead = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The latest time that is ever accepted, in microseconds since 1970: about the year 2250. Sum columns shift a time
    /// left by ten bits, and the result must still fit into a <c>long</c>.
    /// </summary>
    private const long MaximumTime = 8_836_000_000_000_000;

    /// <summary>Parses the changes of a page.</summary>
    /// <exception cref="LinkException">The list is malformed.</exception>
    public static List<SiteChange> ParseList(ReadOnlyMemory<byte> changes) =>
        Parse(changes, static list => SiteChange.ReadAll(list).ToList());

    /// <summary>Reads and validates one change of a row.</summary>
    /// <param name="change">The change.</param>
    /// <param name="table">Its table, as it is defined here.</param>
    /// <param name="now">This cluster's clock, in microseconds since 1970.</param>
    /// <param name="rows">A read view.</param>
    /// <exception cref="LinkException">It can't be a row of that table, or its time is too far ahead.</exception>
    /// <exception cref="JsonException">Its value is no JSON.</exception>
    public static SharedRecord Check(in SiteChange change, Table table, long now, IRowReader rows)
    {
        var record = Parse(change.Record, SharedRecord.Read);
        var row = record.Versions;
        var isKindThatSitesSend =
            change.Kind
            is SiteChangeKind.Row
                or SiteChangeKind.Lost
                or SiteChangeKind.CopiedLost
                or SiteChangeKind.Replaced;
        var hasBadSize =
            record.Key.Length is 0 or > FieldLimits.MaximumKeyLength || row.Versions.Length is 0 or > byte.MaxValue;

        // Writes without a stamp, and the list of agreed versions, never leave the cluster that has them. Times start
        // at 1, so Has(Stamp.At(1, origin)) tests whether the vector has that origin at all.
        var hasLocalParts =
            row.Seen.Has(Stamp.At(1, SharedRecord.Unstamped)) || record.IsResolution || !record.Agreed.IsEmpty;
        var hasWrongForm = row.Merged is not null && table.Definition.Conflicts != ConflictRule.Merge;
        if (!isKindThatSitesSend || hasBadSize || hasLocalParts || hasWrongForm)
        {
            throw new LinkException(LinkReason.Malformed, $"it sends a row of {change.Table} that can't be one");
        }

        var latest = SharedRows.LatestIn(row.Seen);
        var secondsAhead = (latest - now) / 1_000_000;

        // A write from the future is accepted if all sites accept such writes. Its stamp stays the same even after the
        // sender's clock is corrected, so waiting would only delay the same result.
        if (secondsAhead > MaxClockLead.TotalSeconds && (latest > MaximumTime || !PageFormats.AcceptsFutureTimes(rows)))
        {
            var remedy =
                latest > MaximumTime
                    ? "Follow 'A clock was far ahead' in docs/operate/site-recovery.md"
                    : "The link continues when all sites have state version 6, or when that time has come";
            throw new LinkException(
                LinkReason.Clock,
                $"it has a write of {change.Table} whose time is {secondsAhead} s ahead: a clock is wrong, "
                    + $"or was. {remedy}"
            );
        }

        // Read each value to its end, which throws if it is no JSON.
        foreach (var version in row.Versions)
        {
            var json = new Utf8JsonReader(version.Content.Span);
            while (!version.IsDelete && json.Read())
            {
                // Merging by columns reads the names, and must not fail then.
                if (table.Definition.Conflicts == ConflictRule.Merge && json.TokenType == JsonTokenType.PropertyName)
                {
                    _ = json.GetString();
                }
            }
        }

        return record;
    }

    /// <summary>Reads and validates one change in the initial copy of a table, as <see cref="Check"/> does.</summary>
    public static SharedRecord CheckCopied(in SiteChange change, Table table, long now, IRowReader rows) =>
        change.Table == table.Name && change.Kind is SiteChangeKind.Row or SiteChangeKind.Lost
            ? Check(change, table, now, rows)
            : throw new LinkException(
                LinkReason.Malformed,
                $"it sends rows of {change.Table} in the copy of {table.Name}"
            );

    /// <summary>
    /// Returns the change that adds the other site's vector of forgotten tombstones to the local one; null if that
    /// vector adds nothing or is unusable. The change must be applied after all rows of the copy. A version that the
    /// vector covers counts as deleted if its row is missing here, so rows that arrived later could be discarded.
    /// </summary>
    public static SiteChange? ForgottenTombstonesChange(LocalSite local, Table table, PageHead firstPageHead)
    {
        if (firstPageHead.Forgotten is not { } encoded || local.Rules is null)
        {
            return null;
        }

        using var rows = local.Store.Read();
        var seen = Parse(encoded, SharedRecord.Read).Versions.Seen;
        // Reject a vector with future times, which would push the stamps of later local writes beyond them. Also reject
        // one that has the origin Unstamped at any time (1 is the earliest), which no site may send.
        var isAhead = TimeSpan.FromMicroseconds(SharedRows.LatestIn(seen) - local.Now) > MaxClockLead;
        if (isAhead || seen.Has(Stamp.At(1, SharedRecord.Unstamped)))
        {
            return null;
        }

        var isKnown = SharedRows.Forgotten(rows, table.Name, rows.Position.Revision).Covers(seen);
        return isKnown ? null : new SiteChange(SiteChangeKind.Forgotten, table.Name, encoded);
    }

    /// <summary>
    /// Whether a change would add anything to the local rows. With three or more sites, each change arrives over
    /// several links.
    /// </summary>
    public static bool IsNew(IRowReader rows, Table table, SiteChangeKind kind, SharedRecord theirs)
    {
        var revision = rows.Position.Revision;
        var stamp = theirs.Versions.Newest!.Stamp;
        if (kind != SiteChangeKind.Row)
        {
            // A change that drops a lost version always counts, because an earlier change of the same page may bring
            // that version. A lost version is new if it is not stored, or names more writes that it lost to.
            return kind == SiteChangeKind.Replaced
                || rows.Get(SystemTables.Conflicts, SharedRows.LostKey(table.Name, theirs.Key.Span, stamp), revision)
                    is not { } stored
                || ConflictRecord.AddWinners(ConflictRecord.Read(stored.Value), ConflictRecord.WinnersOf(theirs))
                    is not null;
        }

        var mine = SharedRows.Read(rows, table.Name, theirs.Key, revision, table.Definition.Sharing.Base);
        // A tombstone that this site has already forgotten must not be stored again.
        var isForgotten =
            mine.Versions.Newest is null
            && theirs.IsTombstone
            && SharedRows.Forgotten(rows, table.Name, revision).Has(stamp);
        return !isForgotten && mine.Lacks(theirs) && !mine.MustDelayRevival(theirs);
    }

    /// <summary>
    /// Whether the local row has the same versions, and only lacks the deadline, which older sites did not send.
    /// </summary>
    public static bool LacksOnlyDeadline(IRowReader rows, Table table, SharedRecord theirs)
    {
        var mine = SharedRows.Read(rows, table.Name, theirs.Key, rows.Position.Revision, table.Definition.Sharing.Base);
        return mine.Expiries.IsEmpty && !mine.Lacks(theirs with { Expiries = Expiries.None });
    }

    /// <summary>
    /// Reports malformed bytes from another site as an error of the link, not as a broken invariant of this node.
    /// </summary>
    private static T Parse<T>(ReadOnlyMemory<byte> bytes, Func<ReadOnlyMemory<byte>, T> read)
    {
        try
        {
            using var tolerance = Invariant.Tolerate();
            return read(bytes);
        }
        catch (InvariantException malformed)
        {
            throw new LinkException(LinkReason.Malformed, $"its response can't be read: {malformed.Message}");
        }
    }
}
