using System.Collections.Immutable;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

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
/// Decides what a limited token (one with access to only some tables or key prefixes, its scopes) may do with a lease.
/// Without this check, a lease would let it see, keep alive or remove other callers' rows.
/// </summary>
/// <remarks>
/// A lease records its creator as a list of texts, in one of three forms:
/// <list type="bullet">
/// <item>Scopes, such as <c>kv/app/</c>. Each token that covers them counts as the creator. No other may use it.</item>
/// <item>The name of a user with roles, such as <c>$tokens/ada</c>.</item>
/// <item>Nothing. Then no limited token counts as its creator.</item>
/// </list>
/// </remarks>
internal sealed class LeaseScopes
{
    private const int MaximumRowsWithoutCache = 1000;
    private const int MaximumVerdicts = 1000;

    /// <summary>Marks a creator that is recorded by its name, as in <c>$tokens/ada</c>, and not by scopes.</summary>
    private const string CreatorPrefix = $"{SystemTables.Tokens}/";

    private static readonly TimeSpan _verdictLifetime = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();

    // The cache of CoversManyRows: whether a token covers all rows of a lease, and the timestamp of that check.
    private readonly Dictionary<(string Token, Right Right, long Lease), (bool Covers, long At)> _verdicts = [];

    /// <summary>
    /// What a new lease records about its creator: the scopes, or the name if the creator has roles, because roles can
    /// change. It is empty for a token that may access all rows.
    /// </summary>
    public static ImmutableArray<string> DescribeCreator(RequestContext request) =>
        request.Caller switch
        {
            // A user's scopes change with each JWT, and may be more than a lease can record.
            { IsLimited: true, Issuer: not null } user => [CreatorPrefix + user.Name],
            // WithoutRoles is null for a caller that has no roles. On lists a caller's scopes.
            { IsLimited: true, WithoutRoles: null } limited => [.. limited.On.Select(scope => scope.ToString())],
            { WithoutRoles: not null } user => [CreatorPrefix + user.Name],
            _ => [],
        };

    /// <summary>
    /// Whether a limited token may use a lease in the given way. Any use of a lease that does not exist is allowed.
    /// </summary>
    public bool Allows(NodeServices node, Caller caller, long lease, LeaseUse use)
    {
        using var rows = node.Store.Read();
        if (LeaseRecord.Find(rows, lease) is not { } row)
        {
            return true;
        }

        var record = LeaseRecord.Read(row.Value.Span);
        var creator = record.On;
        var isRecordedAsScopes = !creator.IsEmpty && !IsUser(creator);
        var isCreator = isRecordedAsScopes
            ? CoversScopes(caller, creator)
            : creator is [var only] && only == CreatorPrefix + caller.Name;

        // A lease that is recorded by scopes is closed to all but its creator. The lease of a user who signed in with a
        // JWT is closed to the other users of that identity provider (issuer). They could otherwise guess its id, and
        // would pass the check of its rows below while it has none.
        var isOfSameIssuer =
            caller.Issuer is { } issuer
            && creator is [var user]
            && user.StartsWith($"{CreatorPrefix}{issuer}:", StringComparison.Ordinal);
        if ((isRecordedAsScopes || isOfSameIssuer) && !isCreator)
        {
            return false;
        }

        // Only its creator may end a lease, with one exception for users with roles.
        if (use == LeaseUse.End && !isCreator && !MayEndAsInEtcd(caller, rows, lease, record))
        {
            return false;
        }

        // The creator may always attach a row. Anything else needs access to all of the lease's rows.
        return (isCreator && use == LeaseUse.Attach) || CoversRows(node.Time, caller, rows, lease, use);
    }

    // Scope.Read returns an error, so null means that the text is a valid scope.
    private static bool CoversScopes(Caller caller, ImmutableArray<string> scopes) =>
        scopes.All(text => Scope.Read(text, out var scope) is null && caller.Covers(scope));

    private static bool IsUser(ImmutableArray<string> creator) =>
        creator is [var only] && only.StartsWith(CreatorPrefix, StringComparison.Ordinal);

    /// <summary>
    /// Whether a caller may end a lease that it did not create. etcd lets a user end any lease whose rows it may write,
    /// so users with roles get that right here too. <see cref="Allows"/> checks the rows afterwards.
    /// </summary>
    private static bool MayEndAsInEtcd(Caller caller, IRowReader rows, long id, LeaseRecord lease)
    {
        var hasRoles = caller.WithoutRoles is not null;
        if (!hasRoles)
        {
            return false;
        }

        // etcd's rule alone could be abused: bob guesses the id of ada's empty lease, and attaches a row of his own. He
        // may now write all its rows, and so could end it. Therefore the rule applies only to two kinds of leases:
        // - those of etcd's API (IsLarge), whose random ids can't be guessed;
        // - implicit ones, which are never empty, because they end with their last row.
        var isSafeFromAbuse = lease.IsLarge || lease.Implicit;

        // An empty lease has no rows that could show a right to it.
        return isSafeFromAbuse && rows.RowsOfLease(id).Any();
    }

    /// <summary>Whether the caller has access to every row of a lease.</summary>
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
            // A row may have been attached since the cached check. Ending the lease would remove that row, so a cached
            // "yes" is not enough for it.
            if (
                _verdicts.TryGetValue(key, out var cached)
                && time.GetElapsedTime(cached.At) < _verdictLifetime
                && !(cached.Covers && use == LeaseUse.End)
            )
            {
                return cached.Covers;
            }

            if (_verdicts.Count >= MaximumVerdicts)
            {
                _verdicts.Clear();
            }

            // The scan runs under the lock, so that concurrent requests wait for its result instead of repeating it.
            var covers = rows.RowsOfLease(lease).All(row => caller.Covers(row.Table, row.Key));
            _verdicts[key] = (covers, time.GetTimestamp());
            return covers;
        }
    }
}
