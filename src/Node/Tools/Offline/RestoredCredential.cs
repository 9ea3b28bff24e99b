using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>A restored token, role or issuer, and what its later versions leave of it.</summary>
/// <param name="mayBeUser">Whether etcd's clients have used the cluster.</param>
internal sealed class RestoredCredential(InheritedAccess restored, bool mayBeUser)
{
    private const string MayBeGivenAnew = ", and the backups can't tell whether it was given anew after that";

    private readonly Dictionary<string, long> _repeated = [];

    public string Table => restored.Table;

    public string Name => restored.Name;

    /// <summary>Its version at the restore's target.</summary>
    public AccessVersion Restored { get; } = new(restored.Created, restored.Value!);

    /// <summary>What is left of its row; null if it is revoked.</summary>
    public byte[]? Value { get; private set; } = restored.Value;

    public string[] Reasons { get; private set; } = [];

    /// <summary>Whether it has lost something that may never have been taken from it, or was given anew.</summary>
    public bool IsUncertain { get; private set; }

    /// <summary>The version with which the incarnation that is being read began; null if it had none.</summary>
    public AccessVersion? First { get; set; }

    /// <summary>The last restored revision that the incarnation that is being read is known to have too.</summary>
    public long Fork { get; set; }

    /// <summary>The record for <see cref="Lineage"/>.</summary>
    public InheritedAccess Inherited => Reasons is [] ? restored : restored with { Repeated = _repeated, Left = Value };

    /// <summary>Whether a version has the restored secret. A role or an issuer must be wholly equal.</summary>
    public bool IsSameAs(ReadOnlyMemory<byte> version) =>
        Table == SystemTables.Tokens
            ? ReducedRights.HaveSameSecret(Restored.Value, version)
            : version.Span.SequenceEqual(Restored.Value);

    /// <summary>
    /// Repeats each change that has taken something from the version before it. A grant or a creation is none,
    /// even if it leaves less than the restored version has.
    /// </summary>
    /// <param name="rows">The restored rows.</param>
    /// <param name="later">Its versions in one incarnation, in order.</param>
    /// <param name="reflected">The revision up to which the restored version reflects the changes already.</param>
    /// <param name="mayBeShared">The last revision that may be the restored incarnation's own too.</param>
    /// <param name="where">The words before each reason.</param>
    public void RepeatReductions(
        IRowReader rows,
        IEnumerable<SystemChange> later,
        string incarnation,
        long reflected,
        long mayBeShared,
        string where
    )
    {
        var before = First;

        // The secret identifies a row better than its revisions, which a recovery may have shifted.
        var existing = later.SkipWhile(change => change.Value is null);
        if (First is { IsGuess: true } && existing.Take(1).ToList() is [var seen] && IsSameAs(seen.Value))
        {
            (before, later) = (First with { Created = seen.Created }, existing);
        }

        foreach (var change in later)
        {
            if (
                change.Revision > reflected
                && before is not null
                && Value is not null
                && Repeat(before, change) is { Reasons.Count: > 0 } loss
                && IsGivenAfter(rows, before, change, loss) is not true and var isGiven
            )
            {
                // A row that both have had is gone for certain, whichever version the other one began with.
                var isGone = change.Created != before.Created && before.Created <= reflected;
                var isGuess =
                    !isGone && (before.IsGuess || (First is { IsGuess: true } && change.Revision <= mayBeShared));
                var reasons = isGuess
                    ? [$"the backups can't tell whether {incarnation} has taken it away, or never had it as it is here"]
                    : loss.Reasons.Select(reason => where + reason + (isGiven is null ? MayBeGivenAnew : ""));
                Value = loss.Value;
                Reasons = [.. Value is null ? reasons : Reasons.Union(reasons)];
                IsUncertain = isGuess || isGiven is null || (IsUncertain && Value is not null);
                _repeated[incarnation] = change.Revision;
            }

            before = change.Value is null ? null : new AccessVersion(change.Created, change.Value);
        }
    }

    /// <summary>Whether the restored incarnation has given anew, after a change, what that change takes away.</summary>
    /// <returns>Null if the backups can't tell.</returns>
    private bool? IsGivenAfter(IRowReader rows, AccessVersion before, SystemChange change, Reduction loss)
    {
        // Go back to the last version from which the change takes nothing. A deleted token may have had another secret.
        var (key, given) = (Encoding.UTF8.GetBytes(Name), Restored.Created);
        var row = rows.Get(Table, key, rows.Position.Revision)!;
        var lastChanged = row.Revision;
        while (row.Revision > Math.Max(given, rows.OldestRevision))
        {
            var older = rows.Get(Table, key, row.Revision - 1)!;
            var lacksIt = loss.Value is null
                ? Table == SystemTables.Tokens && !IsSameAs(older.Value)
                : WhatIsLeft(older.Value.ToArray(), before.Value, change.Value!).Reasons.Count == 0;
            (given, row) = lacksIt ? (row.Revision, row) : (given, older);
        }

        if (SharedRevisions.TimeOf(rows, given) > change.Time)
        {
            return true;
        }

        // Any change may have given a part of the rights again. Of what was deleted, only a new row or secret counts.
        var latest = (loss.Value, Table) switch
        {
            (not null, _) => lastChanged,
            (_, SystemTables.Tokens) => IsSameAs(before.Value) ? 0 : row.Revision,
            _ => given,
        };
        var mayBeLater = change.MayBeEarlier || SharedRevisions.LatestTimeOf(rows, latest) > change.Time;
        return latest > Fork && mayBeLater ? null : false;
    }

    private Reduction? Repeat(AccessVersion before, SystemChange change)
    {
        if (change.Value is null || change.Created != before.Created)
        {
            // A leader removes expired tokens. That does not revoke one that has replaced them elsewhere.
            var isCleanUp =
                Table == SystemTables.Tokens
                && ReducedRights.HasExpiredAndIsReplaced(before.Value, UnixTime.FromMicroseconds(change.Time), Value!);
            return isCleanUp ? null : Reduction.Removal("it was deleted");
        }

        // Replacing a secret that the restored token no longer has takes nothing from it.
        var compared = Table == SystemTables.Tokens ? ReducedRights.WithSecretOf(Value!, before.Value) : before.Value;
        return WhatIsLeft(compared, before.Value, change.Value).Reasons.Count == 0
            ? null
            : WhatIsLeft(Value!, before.Value, change.Value);
    }

    private Reduction WhatIsLeft(byte[] own, byte[] before, byte[] changed) =>
        Table switch
        {
            SystemTables.Tokens => ReducedRights.OfToken(own, before, changed, mayBeUser),
            SystemTables.Roles => ReducedRights.OfRole(own, changed),
            _ => ReducedIssuer.Of(own, before, changed),
        };
}

/// <summary>A version of the row of a token, a role or an issuer.</summary>
/// <param name="Created">The revision that created the row.</param>
internal sealed record AccessVersion(long Created, byte[] Value)
{
    /// <summary>
    /// Whether another incarnation is only assumed to have had it, because its fork is not known exactly.
    /// </summary>
    public bool IsGuess { get; init; }
}
