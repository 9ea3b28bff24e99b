using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Validates the changes that arrive from another site before they enter the Raft log, where every replica must be able
/// to apply them. A malformed one would stop the nodes there; here it only stalls the link. Pages of the log, initial
/// copies and comparisons all pass these checks. <c>IncomingChanges.Novelty.cs</c> tells which changes are new here.
/// </summary>
internal static partial class IncomingChanges
{
    /// <summary>
    /// How far another site's clock may be ahead. Later writes win conflicts, so a site whose clock is an hour ahead
    /// would win them all for an hour.
    /// </summary>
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
    /// <param name="table">Its table, as it is defined here.</param>
    /// <exception cref="LinkException">It can't be a row of that table, or its time is too far ahead.</exception>
    public static SharedRecord ParseAndValidate(in SiteChange change, Table table)
    {
        var record = Parse(change.Record, ReadIfValid);
        if (record is null || !IsKindThatSitesSend(change.Kind) || !IsWellFormed(record, table))
        {
            throw new LinkException(LinkReason.Malformed, $"the remote site sent an invalid row of {change.Table}");
        }

        foreach (var earlier in record.BeforeExpiry)
        {
            if (!IsEarlierRecordOf(record, Parse(earlier, ReadIfValid), table))
            {
                throw new LinkException(LinkReason.Malformed, $"the remote site sent an invalid row of {change.Table}");
            }
        }

        ThrowIfTooFarAhead(change.Table, record);
        return record;
    }

    /// <summary>
    /// Like <see cref="ParseAndValidate"/>, for a change in a table copy. A copy has only rows and lost versions of its
    /// one table: the other kinds describe what a transaction in the change log did.
    /// </summary>
    public static SharedRecord ParseAndValidateCopied(in SiteChange change, Table table) =>
        change.Table == table.Name && change.Kind is SiteChangeKind.Row or SiteChangeKind.Lost
            ? ParseAndValidate(change, table)
            : throw new LinkException(
                LinkReason.Malformed,
                $"the remote site sent rows of {change.Table} in the initial copy of {table.Name}"
            );

    /// <summary>
    /// A site removes (forgets) tombstones that all sites have, and keeps one version vector for each table that covers
    /// them. This returns the change that adds the other site's vector to the local one; null if that adds nothing or
    /// is unusable. The caller must apply it after all rows of the table copy.
    /// </summary>
    /// <remarks>
    /// A merge takes a missing row for deleted if this vector covers its version. For example, B has forgotten a
    /// delete at time 9, and still has another row that it wrote at time 5. The vector covers both times. If it were
    /// applied here first, that row would be discarded when it arrives.
    /// </remarks>
    public static SiteChange? ForgottenTombstonesChange(LocalSite local, Table table, PageHead firstPageHead)
    {
        // The other site sends that vector in the head of the copy's first page, encoded as a record.
        if (firstPageHead.Forgotten is not { } encoded)
        {
            return null;
        }

        using var rows = local.Store.Read();
        // Seen is a record's version vector.
        var seen = Parse(encoded, SharedRecord.Read).Versions.Seen;

        // A vector with future times is unusable: it would push the stamps of later local writes beyond them. One with
        // the placeholder origin of an unstamped resolution is malformed.
        var isAhead = TimeSpan.FromMicroseconds(SharedRows.LatestTimeIn(seen) - local.Now) > MaxClockLead;
        if (isAhead || HasUnstampedWrite(seen))
        {
            return null;
        }

        var isKnown = SharedRows.Forgotten(rows, table.Name, rows.Position.Revision).Covers(seen);
        return isKnown ? null : new SiteChange(SiteChangeKind.Forgotten, table.Name, encoded);
    }

    // A merged row builds its content when that is first read, and that too may find it malformed.
    private static SharedRecord? ReadIfValid(ReadOnlyMemory<byte> bytes)
    {
        var record = SharedRecord.Read(bytes);
        if (!record.HasValidContent())
        {
            return null;
        }

        _ = record.Versions.Newest?.Content;
        return record;
    }

    /// <summary>
    /// Sites send a row's versions, a lost version (<c>CopiedLost</c> if the sender has it from a third site's table
    /// copy), or the removal of a lost version (<c>Replaced</c>). <c>IncomingPage</c> has handled <c>Commit</c>,
    /// and turned each <c>Delta</c> into a <c>Row</c>. The remaining kinds occur only in a cluster's own entries.
    /// </summary>
    private static bool IsKindThatSitesSend(SiteChangeKind kind) =>
        kind is SiteChangeKind.Row or SiteChangeKind.Lost or SiteChangeKind.CopiedLost or SiteChangeKind.Replaced;

    private static bool IsWellFormed(SharedRecord record, Table table)
    {
        var row = record.Versions;
        var hasValidKey = record.Key.Length is > 0 and <= FieldLimits.MaximumKeyLength;
        var hasValidVersionCount = row.Versions.Length is > 0 and <= byte.MaxValue;
        if (!hasValidKey || !hasValidVersionCount)
        {
            return false;
        }

        // Two things never leave their cluster: a client's write that resolves a conflict and has no stamp yet, and the
        // list Agreed, in which a merge notes the versions that it dropped for another one with the same value.
        if (HasUnstampedWrite(row.Seen) || record.IsResolution || !record.Agreed.IsEmpty)
        {
            return false;
        }

        // Only a table that merges by columns has merged rows.
        return row.Merged is null || table.Definition.Conflicts == ConflictRule.Merge;
    }

    /// <summary>Whether a row could have had a record before its writes expired, which is merged too.</summary>
    private static bool IsEarlierRecordOf(SharedRecord record, SharedRecord? earlier, Table table) =>
        earlier is { BeforeExpiry.IsEmpty: true }
        && IsWellFormed(earlier, table)
        && earlier.Key.Span.SequenceEqual(record.Key.Span)
        && SharedRows.LatestTimeIn(earlier.Versions.Seen) <= SharedRows.LatestTimeIn(record.Versions.Seen);

    /// <summary>Whether a vector has the placeholder origin that a resolution has until its entry is applied.</summary>
    private static bool HasUnstampedWrite(VersionVector seen) => seen.HasOrigin(SharedRecord.Unstamped);

    /// <summary>
    /// A write keeps its stamp even after the sender's clock is corrected, so rejecting a future one would only delay
    /// the same result. Only a time beyond the maximum is rejected.
    /// </summary>
    private static void ThrowIfTooFarAhead(string table, SharedRecord record)
    {
        if (SharedRows.LatestTimeIn(record.Versions.Seen) > MaximumTime)
        {
            throw new LinkException(
                LinkReason.Clock,
                $"the remote site has a write to {table} whose timestamp is centuries ahead: a clock is or was "
                    + "wrong. Follow 'A clock was far ahead' in docs/replicate/site-recovery.md"
            );
        }
    }

    /// <summary>
    /// Reports malformed bytes from another site as an error of the link, not as an internal error of this node.
    /// </summary>
    public static T Parse<T>(ReadOnlyMemory<byte> bytes, Func<ReadOnlyMemory<byte>, T> read)
    {
        try
        {
            return read(bytes);
        }
        catch (ExpectationException malformed)
        {
            throw new LinkException(
                LinkReason.Malformed,
                $"the remote site's response can't be read: {malformed.Message}"
            );
        }
    }
}
