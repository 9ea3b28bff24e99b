using System.Globalization;

namespace RaftCluster.Bench.Cost;

/// <summary>
/// A client of etcd's protocol with one request in flight. Every value that it writes is new, and it checks every
/// response. The numbers are the field numbers in etcd's <c>rpc.proto</c>.
/// </summary>
/// <param name="channel">Its connection.</param>
/// <param name="rows">How many rows the cluster has: a multiple of 100.</param>
/// <param name="filled">The revision that wrote the last of them.</param>
/// <param name="stop">Cancels the operation.</param>
internal sealed class CostClient(GrpcChannel channel, int rows, long filled, CancellationToken stop) : IAsyncDisposable
{
    /// <summary>The rows of a transaction.</summary>
    public const int Batch = 100;

    private const string Prefix = "/registry/rows/";
    private const int ValueBytes = 256;
    private const int PageRows = 500;

    /// <summary>A prime that is greater than any number of rows, so that its multiples visit each row once.</summary>
    private const long Stride = 15_485_863;

    private readonly Random _random = new();
    private readonly string _own = Guid.NewGuid().ToString("N");
    private readonly long[] _revisions = new long[100];
    private IAsyncEnumerator<Message>? _events;

    /// <summary>The key of a row.</summary>
    public static string KeyOf(long row) => Prefix + row.ToString("D16", CultureInfo.InvariantCulture);

    /// <summary>The cluster's revision.</summary>
    public async Task<long> RevisionAsync() => (await CallAsync("KV/Range", new Message().Add(1, Prefix))).Revision();

    public Task FillAsync(int number) => TransactAsync(at => (((long)number * Batch) + at) * Stride % rows);

    public Task TransactAsync() => TransactAsync(at => (at * (rows / Batch)) + _random.Next(rows / Batch));

    public Task PutAsync() => CallAsync("KV/Put", Put(KeyOf(_random.Next(rows)), ValueBytes));

    public Task PutWatchedAsync() => CallAsync("KV/Put", Put(WatcherGroup.Key, ValueBytes));

    public Task GetAsync(bool isLocal) =>
        ReadAsync(new Message().Add(1, KeyOf(_random.Next(rows))).Add(7, isLocal ? 1 : 0), shown: 1, counted: 1);

    public Task RangeAsync()
    {
        var first = _random.Next(rows - Batch);
        return ReadAsync(new Message().Add(1, KeyOf(first)).Add(2, KeyOf(first + Batch)), Batch, Batch);
    }

    /// <summary>Reads a page as Kubernetes lists: the response also counts the rest of the list.</summary>
    public Task PageAsync(int number, bool isOld)
    {
        var listed = rows / 5;
        var first = (long)number * Stride % (listed / PageRows) * PageRows;
        var page = new Message().Add(1, KeyOf(first)).Add(2, KeyOf(listed)).Add(3, PageRows).Add(4, isOld ? filled : 0);
        return ReadAsync(page, PageRows, listed - first);
    }

    public Task CountAsync() => ReadAsync(new Message().Add(1, Prefix).Add(2, Prefix + "~").Add(9, 1), shown: 0, rows);

    /// <summary>Writes an object as Kubernetes does: if its revision is the one last seen.</summary>
    public async Task UpdateAsync()
    {
        const int modRevision = 2;
        var at = _random.Next(_revisions.Length);
        var key = $"/pods/{_own}/{at}";
        var answer = await CallAsync(
            "KV/Txn",
            new Message()
                .Add(1, new Message().Add(2, modRevision).Add(3, key).Add(6, _revisions[at]))
                .Add(2, new Message().Add(2, Put(key, 4096)))
                .Add(3, new Message().Add(1, new Message().Add(1, key)))
        );
        Check(answer.Number(2) == 1, "an update's condition holds");
        _revisions[at] = answer.Revision();
    }

    public async Task WatchAsync()
    {
        var key = $"/watched/{_own}";
        if (_events is null)
        {
            var withPrevious = new Message().Add(1, new Message().Add(1, key).Add(6, 1));
            _events = channel.FollowAsync("Watch/Watch", withPrevious, stop).GetAsyncEnumerator(stop);
            Check(await _events.MoveNextAsync() && _events.Current.Number(3) == 1, "the watch is created");
        }

        _ = await CallAsync("KV/Put", Put(key, ValueBytes));
        Check(await _events.MoveNextAsync() && _events.Current.Count(11) == 1, "a put has one event");
    }

    public async Task LeaseAsync(int number)
    {
        var id = (await CallAsync("Lease/LeaseGrant", new Message().Add(1, 600))).Number(2);
        _ = await CallAsync("KV/Put", Put($"/leased/{number}", 2).Add(3, id));
        Check((await CallAsync("Lease/LeaseKeepAlive", new Message().Add(1, id))).Number(3) > 0, "a lease lives");
        _ = await CallAsync("Lease/LeaseRevoke", new Message().Add(1, id));
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => _events?.DisposeAsync() ?? default;

    private static void Check(bool holds, string what)
    {
        if (!holds)
        {
            throw new IOException($"a wrong answer; expected: {what}");
        }
    }

    private Task<Message> CallAsync(string method, Message request) => channel.CallAsync(method, request, stop);

    private Message Put(string key, int length) => new Message().Add(1, key).Add(2, _random.GetHexString(length));

    private async Task TransactAsync(Func<int, long> rowOf)
    {
        var transaction = new Message();
        for (var at = 0; at < Batch; at++)
        {
            transaction.Add(2, new Message().Add(2, Put(KeyOf(rowOf(at)), ValueBytes)));
        }

        Check((await CallAsync("KV/Txn", transaction)).Number(2) == 1, "a transaction succeeds");
    }

    private async Task ReadAsync(Message range, int shown, long counted)
    {
        var answer = await CallAsync("KV/Range", range);
        Check(answer.Count(2) == shown && answer.Number(4) == counted, "a range has its rows and its count");
    }
}
