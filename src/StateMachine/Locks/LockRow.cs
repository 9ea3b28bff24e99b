using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.StateMachine.Locks;

/// <summary>
/// A lock, as stored in its row of <see cref="SystemTables.Locks"/>. The holder and each waiter have a lease.
/// <code>
/// {"guard":[{"table":"kv","prefix":"jobs/"}],"fence":31,"owner":"a","lease":31,"since":1764107100123456,
///  "waiters":[{"owner":"b","lease":33,"since":1764107100223456,"guard":[…]}]}
/// </code>
/// Without a holder, <c>owner</c>, <c>lease</c> and <c>since</c> are missing; a waiter without guards of its own has no
/// <c>guard</c>. A lock with neither guard nor holder has no row.
/// </summary>
/// <param name="Guards">The key prefixes that only its holder may write.</param>
/// <param name="Fence">The fencing token of the latest grant: a number that rises with each new holder.</param>
/// <param name="Holder">The current holder; null if the lock is free.</param>
/// <param name="Waiters">The waiters in queue order; empty if the lock is free.</param>
public sealed record LockRow(
    ImmutableArray<Guard> Guards,
    long Fence,
    LockHolder? Holder,
    ImmutableArray<LockWaiter> Waiters
)
{
    public const int MaximumWaiters = 1024;

    /// <summary>The maximum number of guards of one lock, including those that its waiters request.</summary>
    public const int MaximumGuards = 64;

    /// <summary>The maximum length in bytes to which a new waiter may grow the row.</summary>
    public const int MaximumLength = 256 << 10;

    /// <summary>
    /// Rows of this length or more are cached, because every waiter that joins or leaves would parse the whole queue
    /// again.
    /// </summary>
    private const int MinCachedLength = 4096;

    // The last long row that was read or written. All threads share it, because other threads read the row that one has
    // just written.
    private static volatile CachedRow? _last;

    /// <summary>A lock without holder, waiters or guards.</summary>
    public static LockRow Free { get; } = new(Guards: [], Fence: 0, Holder: null, Waiters: []);

    /// <summary>Reads a row's value.</summary>
    /// <exception cref="ExpectationException">The state machine did not write it.</exception>
    public static LockRow Read(ReadOnlySpan<byte> value)
    {
        if (value.Length < MinCachedLength)
        {
            return Parse(value);
        }

        var last = _last;
        if (last is null || !value.SequenceEqual(last.Value))
        {
            last = new CachedRow(value.ToArray(), Parse(value));
            _last = last;
        }

        return last.Row;
    }

    private static LockRow Parse(ReadOnlySpan<byte> value)
    {
        try
        {
            var json = new Utf8JsonReader(value);
            var row = JsonElement.ParseValue(ref json);
            return new LockRow(
                GuardsOf(row),
                row.GetProperty("fence").GetInt64(),
                row.TryGetProperty("owner", out var owner)
                    ? new LockHolder(
                        owner.GetString()!,
                        row.GetProperty("lease").GetInt64(),
                        row.GetProperty("since").GetInt64()
                    )
                    : null,
                [
                    .. row.GetProperty("waiters")
                        .EnumerateArray()
                        .Select(waiter => new LockWaiter(
                            waiter.GetProperty("owner").GetString()!,
                            waiter.GetProperty("lease").GetInt64(),
                            waiter.GetProperty("since").GetInt64(),
                            GuardsOf(waiter)
                        )),
                ]
            );
        }
        catch (Exception malformed)
            when (malformed is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw new ExpectationException($"a lock's row is malformed: {malformed.Message}");
        }
    }

    public byte[] ToJson()
    {
        var json = new RowJson();
        json.Begin('{');
        Write(json, Guards);
        json.Member("fence", Fence);
        if (Holder is { } holder)
        {
            json.Member("owner", holder.Owner);
            json.Member("lease", holder.Lease);
            json.Member("since", holder.Since);
        }

        json.Begin('[', "waiters");
        foreach (var waiter in Waiters)
        {
            json.Begin('{');
            json.Member("owner", waiter.Owner);
            json.Member("lease", waiter.Lease);
            json.Member("since", waiter.Since);
            if (!waiter.Guards.IsEmpty)
            {
                Write(json, waiter.Guards);
            }

            json.End('}');
        }

        json.End(']');
        json.End('}');
        var value = json.ToArray();
        if (value.Length >= MinCachedLength)
        {
            _last = new CachedRow(value, this);
        }

        return value;
    }

    private sealed record CachedRow(byte[] Value, LockRow Row);

    private static ImmutableArray<Guard> GuardsOf(JsonElement of) =>
        of.TryGetProperty("guard", out var guards)
            ?
            [
                .. guards
                    .EnumerateArray()
                    .Select(guard => new Guard(
                        guard.GetProperty("table").GetString()!,
                        guard.GetProperty("prefix").GetString()!
                    )),
            ]
            : [];

    private static void Write(RowJson json, ImmutableArray<Guard> guards)
    {
        json.Begin('[', "guard");
        foreach (var guard in guards)
        {
            json.Begin('{');
            json.Member("table", guard.Table);
            json.Member("prefix", guard.Prefix);
            json.End('}');
        }

        json.End(']');
    }
}

/// <summary>The holder of a lock.</summary>
/// <param name="Lease">The lease whose end releases the lock.</param>
/// <param name="Since">Since when, in microseconds since 1970 (UTC).</param>
public sealed record LockHolder(string Owner, long Lease, long Since);

/// <summary>A waiter in a lock's queue.</summary>
/// <param name="Lease">The lease whose end cancels the wait or, once granted, releases the lock.</param>
/// <param name="Since">Since when, in microseconds since 1970 (UTC).</param>
/// <param name="Guards">The guards to add when this waiter gets the lock.</param>
public sealed record LockWaiter(string Owner, long Lease, long Since, ImmutableArray<Guard> Guards);
