using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>Compressed and long messages take turns.</summary>
public sealed class DecodeLimiterTests
{
    private const int Long = GrpcFrames.MaxMessageLength;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Short_JSON_passes_long_JSON()
    {
        var turns = new DecodeLimiter();
        using var release = new ManualResetEventSlim();
        var first = turns.DecodeJsonAsync("flood", Long, () => release.Wait(Timeout.Infinite), Cancellation).AsTask();

        var second = turns.DecodeJsonAsync("other", Long, () => release.IsSet, Cancellation).AsTask();
        var passed = await turns.DecodeJsonAsync("other", 1000, () => !release.IsSet, Cancellation);
        release.Set();

        Assert.Equal((true, true, true), (await first, await second, passed));
    }

    [Fact]
    public async Task A_callers_message_passes_the_backlog_of_another()
    {
        var turns = new DecodeLimiter();
        var order = new List<string>();
        using var release = new ManualResetEventSlim();
        var first = turns.RunAsync("flood", Long, WaitForRelease, Cancellation).AsTask();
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

        Task<int> RunAsync(string caller) => turns.RunAsync(caller, Long, () => Note(caller), Cancellation).AsTask();

        int Note(string caller)
        {
            order.Add(caller);
            return order.Count;
        }
    }
}
