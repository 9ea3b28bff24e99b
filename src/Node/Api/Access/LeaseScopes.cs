using System.Collections.Immutable;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

/// <summary>What a request does with a lease.</summary>
internal enum LeaseUse
{
    /// <summary>It lists the lease's rows.</summary>
    Read,

    /// <summary>It puts a row on the lease.</summary>
    Attach,

    /// <summary>It keeps the lease, and so its rows, alive.</summary>
    Renew,

    /// <summary>It ends the lease, and so removes its rows.</summary>
    End,
}

/// <summary>
/// Decides what a limited token may do with a lease. The decision depends on who created the lease, and on whether the
/// token has access to all rows that are attached to it.
/// </summary>
internal sealed class LeaseScopes
{
    private const int MaximumRowsWithoutCache = 1000;
    private const int MaximumVerdicts = 1000;
    private const string CreatorPrefix = $"{SystemTables.Tokens}/";
    private static readonly TimeSpan _verdictLifetime = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly Dictionary<(string Token, Right Right, long Lease), (bool Covers, long At)> _verdicts = [];

    /// <summary>
    /// What a new lease records about its creator: the scopes, or the name if the creator has roles, because roles can
    /// change.
    /// </summary>
    public static ImmutableArray<string> DescribeCreator(RequestContext request) =>
        request.Caller switch
        {
            { IsLimited: true, WithoutRoles: null } limited => [.. limited.On.Select(scope => scope.ToString())],
            { WithoutRoles: not null } user when CanRecordUserNames(request.Node) => [CreatorPrefix + user.Name],
            _ => [],
        };

    /// <summary>
    /// Whether a limited token may use a lease in the given way. Any use of a lease that does not exist is allowed.
    /// </summary>
    public bool Allows(NodeServices node, Caller caller, long lease, LeaseUse use)
    {
        using var rows = node.Store.Read();
        if (rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(lease), rows.Position.Revision) is not { } row)
        {
            return true;
        }

        var record = LeaseRecord.Read(row.Value.Span);
        var creator = record.On;
        var isCreator = creator is [var only] && only == CreatorPrefix + caller.Name;
        // The creator was recorded as scopes: any token that covers them counts as the creator, and no other may use
        // the lease.
        if (!creator.IsEmpty && !IsUser(creator))
        {
            isCreator = creator.All(text => Scope.Read(text, out var scope) is null && caller.Covers(scope));
            if (!isCreator)
            {
                return false;
            }
        }

        if (use == LeaseUse.End && !isCreator && !MayEndAsInEtcd(node, caller, rows, lease, record))
        {
            return false;
        }

        return (isCreator && use == LeaseUse.Attach) || CoversRows(node.Time, caller, rows, lease, use);
    }

    // Whether all members understand a user's name as a lease's creator. Earlier versions would read it as a scope that
    // the user lacks.
    private static bool CanRecordUserNames(NodeServices node) =>
        node.Consensus.StateVersion >= EntryFormats.OfLeaseCreators;

    private static bool IsUser(ImmutableArray<string> creator) =>
        creator is [var only] && only.StartsWith(CreatorPrefix, StringComparison.Ordinal);

    /// <summary>
    /// A user with roles may end another user's lease if that has keys. The user could attach a key itself, so this
    /// applies only to leases of etcd's API, whose random ids can't be guessed, and to leases that end with their last
    /// row anyway.
    /// </summary>
    private static bool MayEndAsInEtcd(NodeServices node, Caller caller, IRowReader rows, long id, LeaseRecord lease)
    {
        if (caller.WithoutRoles is null)
        {
            return false;
        }

        var isOfEtcd = lease.IsLarge;
        return !CanRecordUserNames(node) || ((isOfEtcd || lease.Implicit) && rows.RowsOfLease(id).Any());
    }

    private bool CoversRows(TimeProvider time, Caller caller, IRowReader rows, long lease, LeaseUse use)
    {
        var count = 0;
        foreach (var row in rows.RowsOfLease(lease))
        {
            if (!caller.Covers(row.Table, row.Key))
            {
                return false;
            }

            if (++count > MaximumRowsWithoutCache)
            {
                return CoversManyRows(time, caller, rows, lease, use);
            }
        }

        return true;
    }

    /// <summary>
    /// Checks a lease with many rows. The result is cached briefly, or renewals of a large lease could occupy every
    /// thread.
    /// </summary>
    private bool CoversManyRows(TimeProvider time, Caller caller, IRowReader rows, long lease, LeaseUse use)
    {
        var key = (caller.Name, caller.Right, lease);
        lock (_gate)
        {
            // Ending a lease removes rows, so a cached result never allows it.
            if (
                _verdicts.TryGetValue(key, out var known)
                && time.GetElapsedTime(known.At) < _verdictLifetime
                && !(known.Covers && use == LeaseUse.End)
            )
            {
                return known.Covers;
            }

            if (_verdicts.Count >= MaximumVerdicts)
            {
                _verdicts.Clear();
            }

            var covers = rows.RowsOfLease(lease).All(row => caller.Covers(row.Table, row.Key));
            _verdicts[key] = (covers, time.GetTimestamp());
            return covers;
        }
    }
}
