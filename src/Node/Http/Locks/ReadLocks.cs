using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Locks;

/// <summary>
/// <c>GET /v1/locks</c> and <c>HEAD</c>: lists, in the order of their names, all locks that are held, and those that
/// guard rows while nobody holds them.
/// </summary>
internal static class ReadLocks
{
    private static readonly string[] _parameters = ["prefix", "start", "limit"];

    public const int MaxPageSize = 1000;

    /// <summary>Validates the query and runs the read, whose result goes to <see cref="WriteResponseAsync"/>.</summary>
    public static ValueTask RespondAsync(Call call)
    {
        // Each check returns its error or null, and the first error is reported. An invalid limit is null.
        byte[]? start = null;
        var problem = call.Query.TakeBound("prefix", out var prefix) ?? call.Query.TakeBound("start", out start);
        var limit = call.Query.Take("limit") is { } text ? Numbers.Read(text, min: 1, MaxPageSize) : MaxPageSize;
        problem =
            problem
            ?? (limit is null ? Problem.Malformed("limit", $"limit must be an integer from 1 to {MaxPageSize}") : null)
            ?? call.Query.RejectUnknown(_parameters)
            // As for leases, a condition on an entity tag and a response before the commit make no sense.
            ?? LeasePath.RejectOptions(call.Options);
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, new LockListing(prefix ?? [], start ?? [], (int)limit!.Value));
    }

    public static ValueTask WriteResponseAsync(Call call, Result.LocksListed page)
    {
        call.SetHeaders(StatusCodes.Status200OK, page.Revision);
        var items = page.Items.Select(static item => new ListedLockBody(
            item.Name,
            item.Row.Holder?.Owner,
            item.Row.Holder?.Lease,
            item.Row.Holder is { } holder ? Instant.Format(holder.Since) : null,
            item.Row.Fence,
            item.Row.Guards,
            item.Waiting
        ));
        return call.EndJsonAsync(new(page.Revision, items, page.Next), ResponseJson.Default.LockListBody);
    }
}

[Described(Name = "LockList")]
internal sealed record LockListBody(
    long Revision,
    IEnumerable<ListedLockBody> Items,
    [Described("The value of start for the next page; absent on the last page.")] string? Next
);

[Described("owner, lease and since are absent when the lock is not held.")]
internal sealed record ListedLockBody(
    string Name,
    string? Owner,
    long? Lease,
    [Described(IsTimestamp = true)] string? Since,
    long Fence,
    IEnumerable<Guard> Guard,
    [Described("The number of waiters for the lock.")] int Waiting
);
