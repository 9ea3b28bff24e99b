using System.Runtime.CompilerServices;
using System.Text;

namespace RaftCluster.Client;

/// <summary>
/// Leader election for applications. The candidate that holds the lock with the election's name is the leader. Its
/// value is stored in the <c>kv</c> row <c>elections/NAME</c>, which is deleted when its leadership ends, so any client
/// can read or observe who leads.
/// </summary>
public class ElectionClient
{
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(1);

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected ElectionClient()
    {
        _dispatcher = null!;
        _requests = null!;
    }

    internal ElectionClient(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>Waits until this caller is elected. The leadership lasts until it is disposed of or lost.</summary>
    /// <param name="name">The election's name, which is also the name of its lock.</param>
    /// <param name="value">The leader's value for others to read, for instance its address.</param>
    /// <param name="options">The time to live, the wait time and the owner.</param>
    /// <param name="cancellation">Cancels the campaign. It does not end a leadership that was already won.</param>
    /// <exception cref="LockHeldException">
    /// <see cref="LockOptions.Wait"/> has elapsed and another candidate leads.
    /// </exception>
    /// <example>
    /// <code>
    /// while (!stopping.IsCancellationRequested)
    /// {
    ///     await using var lead = await client.Elections.CampaignAsync(
    ///         "scheduler", "10.0.0.7:80", cancellation: stopping);
    ///     await ScheduleAsync(lead.Fence, lead.Lost);
    /// }
    /// </code>
    /// </example>
    public virtual async Task<Leadership> CampaignAsync(
        string name,
        string value,
        LockOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(value);
        var dispatcher = _dispatcher.ForWork();
        var locks = new LockClient(dispatcher, _requests);
        while (true)
        {
            var held = await locks.AcquireAsync(name, options, cancellation);
            var lead = new Leadership(held, RowCalls.OfKv(dispatcher, _requests));
            try
            {
                await lead.ProclaimAsync(value, cancellation);
                return lead;
            }
            catch (RaftClusterException) when (held.Lost.IsCancellationRequested)
            {
                // The lock was lost before the value was published, so campaign again.
                await lead.DisposeAsync();
            }
            catch
            {
                await lead.DisposeAsync();
                throw;
            }
        }
    }

    /// <summary>Returns the current leader, or null if there is none.</summary>
    /// <param name="name">The election's name.</param>
    /// <param name="options">The consistency of the read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<ElectedLeader?> GetLeaderAsync(
        string name,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    ) =>
        Leader(
            (await RowCalls.OfKv(_dispatcher, _requests).GetAsync(Leadership.KeyOf(name), options, cancellation)).Row
        );

    /// <summary>
    /// Yields the current leader, and then each change. Rapid changes may be coalesced, but the latest is always
    /// yielded. The enumeration continues through cluster outages, and throws when its user signs out.
    /// </summary>
    /// <param name="name">The election's name.</param>
    /// <param name="cancellation">Stops the enumeration.</param>
    public virtual async IAsyncEnumerable<ElectedLeader?> ObserveAsync(
        string name,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        var key = Leadership.KeyOf(name);
        var options = new ReadOptions { Consistency = Consistency.Linearizable };
        var dispatcher = _dispatcher.ForWork();
        var (kv, changes) = (RowCalls.OfKv(dispatcher, _requests), new ChangeWaiter(dispatcher, _requests));
        ElectedLeader? last = null;
        for (var first = true; ; first = false)
        {
            var (row, source) = await RetryWhileUnavailableAsync(
                () => kv.GetAsync(key, options, cancellation),
                cancellation
            );
            var leader = Leader(row);
            if (first || leader != last)
            {
                last = leader;
                yield return leader;
            }

            // Wait for a change of the row after the revision that was read. A spurious wake-up only repeats the read.
            await changes.WaitAsync("kv", key, (source.Revision ?? 0) + 1, cancellation);
        }
    }

    private async Task<GetResult> RetryWhileUnavailableAsync(Func<Task<GetResult>> read, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                return await read();
            }
            catch (ClusterUnavailableException)
            {
                await Task.Delay(_retryDelay, _dispatcher.Time, cancellation);
            }
        }
    }

    private static ElectedLeader? Leader(Row? row) =>
        row is null ? null : new ElectedLeader(Encoding.UTF8.GetString(row.Value.Span), row.Revision);
}

/// <summary>The leader of an election.</summary>
/// <param name="Value">The value that the leader published.</param>
/// <param name="Revision">The revision at which the value was published.</param>
public sealed record ElectedLeader(string Value, long Revision);
