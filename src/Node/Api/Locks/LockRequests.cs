using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Checks and runs a request to acquire a lock. A lock may have guards: key prefixes that only its holder may write.
/// </summary>
internal static class LockRequests
{
    /// <summary>Whether this node's rows show an owner as a lock's holder, or in its queue.</summary>
    public static bool HoldsOrWaits(RequestContext request, string name, string owner) =>
        request.Node.Locks.Queue.Read(name).Row is { } row
        && (row.Holder?.Owner == owner || row.Waiters.Any(waiter => waiter.Owner == owner));

    public const int MaxGuards = 16;

    /// <summary>Acquires a lock, or waits for it.</summary>
    public static async ValueTask AcquireAsync(RequestContext request, Operation.AcquireLock acquire, TimeSpan wait)
    {
        // An owner acquires a lock only once, so the request may be sent again when its outcome is unknown.
        request.AllowRetries(RetrySafety.Idempotent);
        using var write = new LockAcquisition(request, acquire, wait);
        do
        {
            write.StartAttempt();
            await WritePath.RunAsync(request, write, body: default);
        } while (write.NeedsAnotherAttempt);
    }

    /// <summary>
    /// Validates the guards of a lock and builds them from key prefixes in a table; a null table means <c>kv</c>.
    /// </summary>
    /// <returns>The error; null if the guards are valid.</returns>
    public static Problem? BindGuards(
        NodeServices node,
        string name,
        IReadOnlyList<string> prefixes,
        string? table,
        out ImmutableArray<Guard> guards
    )
    {
        guards = [.. prefixes.Select(prefix => new Guard(table ?? TableNames.KeyValue, prefix)).Distinct()];
        if (table is not null && prefixes.Count == 0)
        {
            return Problem.Malformed("guard-table", "guard-table needs guard: the key prefix to guard in that table");
        }

        if (table is not null && table != TableNames.KeyValue && !TableNames.IsValid(table))
        {
            return Problem.Malformed(
                "guard-table",
                $"guard-table is not a valid name of a user table: {TableNames.Form}"
            );
        }

        if (table is not null && RequestRouter.Leaderless(node, table) is not null)
        {
            return TableChecks.NeedsLeader(table, "guard-table");
        }

        if (prefixes.Count > MaxGuards)
        {
            return Problem.Malformed("guard", $"guard is specified more than {MaxGuards} times");
        }

        // A trailing * was most likely meant as a wildcard, and such a guard would not cover the intended keys.
        if (
            prefixes.FirstOrDefault(prefix => prefix.EndsWith('*')) is { } starred
            && !IsGuarded(node, name, table ?? TableNames.KeyValue, starred)
        )
        {
            return Problem.Malformed(
                "guard",
                $"guard '{starred}' ends in *, which is not a wildcard: "
                    + $"'{starred.TrimEnd('*')}' guards every key with that prefix"
            );
        }

        return prefixes.Any(prefix => Encoding.UTF8.GetByteCount(prefix) > FieldLimits.MaximumKeyLength)
            ? Problem.Malformed("guard", $"guard must have at most {FieldLimits.MaximumKeyLength} bytes, like a key")
            : null;
    }

    /// <summary>
    /// Whether the lock already has this guard. An existing guard is accepted even if it ends in <c>*</c>.
    /// </summary>
    private static bool IsGuarded(NodeServices node, string name, string table, string prefix) =>
        name.Length > 0 && node.Locks.Queue.Read(name).Row?.Guards.Contains(new Guard(table, prefix)) is true;
}
