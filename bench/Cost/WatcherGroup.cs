namespace RaftCluster.Bench.Cost;

/// <summary>Many watches of one key, each on its own stream. The numbers are fields of <c>rpc.proto</c>.</summary>
internal static class WatcherGroup
{
    public const string Key = "/watched/by-all";

    /// <summary>Creates the watches, spread over the connections.</summary>
    /// <returns>For each, a task that ends once it has received the given number of events.</returns>
    public static async Task<List<Task>> StartAsync(
        List<GrpcChannel> channels,
        int count,
        int events,
        CancellationToken stop
    )
    {
        var create = new Message().Add(1, new Message().Add(1, Key));
        var receiving = new List<Task>();
        for (var at = 0; at < count; at++)
        {
            var responses = channels[at % channels.Count]
                .FollowAsync("Watch/Watch", create, stop)
                .GetAsyncEnumerator(stop);
            if (!await responses.MoveNextAsync() || responses.Current.Number(3) != 1)
            {
                throw new IOException("a wrong answer; expected: the watch is created");
            }

            receiving.Add(ReceiveAsync(responses, events));
        }

        return receiving;
    }

    private static async Task ReceiveAsync(IAsyncEnumerator<Message> responses, long left)
    {
        await using (responses)
        {
            while (left > 0 && await responses.MoveNextAsync() && responses.Current.Number(4) == 0)
            {
                left -= responses.Current.Count(11);
            }
        }

        if (left != 0)
        {
            throw new IOException("a wrong answer; expected: each put has one event");
        }
    }
}
