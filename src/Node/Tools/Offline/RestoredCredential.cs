using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>A restored token, role or issuer, and what its later versions leave of it.</summary>
internal sealed class RestoredCredential(InheritedAccess restored)
{
    private const string Deleted = "it was deleted";

    private readonly Dictionary<string, long> _repeated = [];

    // Its versions in the incarnation that is being read, each with the reason to give if it is a deletion.
    private readonly List<(SystemChange Change, string Reason)> _later = [];

    public string Table => restored.Table;

    public string Name => restored.Name;

    /// <summary>The revision that created its row. A row with another one has only the same name.</summary>
    public long Created => restored.Created;

    /// <summary>What is left of its row; null if it is revoked.</summary>
    public byte[]? Value { get; private set; } = restored.Value;

    public byte Format { get; private set; }

    public string[] Reasons { get; private set; } = [];

    /// <summary>The version with which the incarnation that is being read began; null if it had none.</summary>
    public AccessVersion? First { get; set; } = new(restored.Created, restored.Value);

    /// <summary>The record for <see cref="Lineage"/>.</summary>
    public InheritedAccess Inherited => Reasons is [] ? restored : restored with { Repeated = _repeated, Left = Value };

    /// <summary>Collects a later version, in any order.</summary>
    public void Add(SystemChange later, string? reason = null) => _later.Add((later, reason ?? Deleted));

    /// <summary>
    /// Repeats each collected change that has taken something from the version before it. A grant or a creation is none,
    /// even if it leaves less than the restored version has.
    /// </summary>
    public void RepeatReductions(string incarnation)
    {
        var before = First;
        foreach (var (change, reason) in _later.OrderBy(one => one.Change.Revision))
        {
            if (
                before is not null
                && Value is not null
                && Repeat(before, change, reason) is { Reasons.Count: > 0 } loss
            )
            {
                (Value, Format) = (loss.Value, loss.Format);
                Reasons = [.. Value is null ? loss.Reasons : Reasons.Union(loss.Reasons)];
                _repeated[incarnation] = change.Revision;
            }

            before = change.Value is null ? null : new AccessVersion(change.Created, change.Value);
        }

        _later.Clear();
        First = new AccessVersion(restored.Created, restored.Value);
    }

    private Reduction? Repeat(AccessVersion before, SystemChange change, string reason)
    {
        if (change.Value is null || change.Created != before.Created)
        {
            // A leader removes expired tokens. That does not revoke one that has replaced them elsewhere.
            var isCleanUp =
                Table == SystemTables.Tokens
                && ReducedRights.HasExpiredAndIsReplaced(before.Value, UnixTime.FromMicroseconds(change.Time), Value!);
            return isCleanUp ? null : Reduction.Removal(reason);
        }

        if (Intersect(before.Value, change.Value).Reasons.Count == 0)
        {
            return null;
        }

        var later = Table switch
        {
            SystemTables.Tokens => ReducedRights.WithOwnSecretIfUnchanged(Value!, before.Value, change.Value),
            SystemTables.Issuers => ReducedIssuer.WithOwnDefinitionIfUnchanged(Value!, before.Value, change.Value),
            _ => change.Value,
        };
        return Intersect(Value!, later);
    }

    private Reduction Intersect(byte[] own, byte[] later) =>
        Table switch
        {
            SystemTables.Tokens => ReducedRights.OfToken(own, later),
            SystemTables.Roles => ReducedRights.OfRole(own, later),
            _ => ReducedIssuer.Of(own, later),
        };
}

/// <summary>A version of the row of a token, a role or an issuer.</summary>
/// <param name="Created">The revision that created the row.</param>
internal sealed record AccessVersion(long Created, byte[] Value);
