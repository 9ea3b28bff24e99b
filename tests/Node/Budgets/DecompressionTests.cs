using RaftCluster.Node.Etcd.Wire;

namespace RaftCluster.Tests.Node.Budgets;

/// <summary>Compressed messages take turns.</summary>
public sealed class DecompressionTests
{
    /// <summary>So many compressed bytes can stand for the longest message.</summary>
    private const int Long = 4000;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_callers_message_passes_the_backlog_of_another()
    {
        var decompressions = new Decompressions();
        var order = new List<string>();
        using var release = new ManualResetEventSlim();
        var first = decompressions.RunAsync("flood", Long, WaitForRelease, Cancellation).AsTask();
        var backlog = Enumerable.Range(0, 20).Select(_ => RunAsync("flood")).ToList();
        var bystander = RunAsync("bystander");

        release.Set();
        await Task.WhenAll([first, bystander, .. backlog]);

        Assert.InRange(order.IndexOf("bystander"), 0, 1);
        Assert.Equal(21, order.Count);

        int WaitForRelease()
        {
            release.Wait(Cancellation);
            return 0;
        }

        Task<int> RunAsync(string caller) =>
            decompressions.RunAsync(caller, Long, () => Note(caller), Cancellation).AsTask();

        int Note(string caller)
        {
            order.Add(caller);
            return order.Count;
        }
    }
}
