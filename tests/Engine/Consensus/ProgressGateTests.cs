using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus;

public sealed class ProgressGateTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Wait_for_a_reached_index_ends_at_once()
    {
        var gate = new ProgressGate(5);
        Assert.True(gate.WaitAsync(5, Cancellation).AsTask().IsCompletedSuccessfully);
        Assert.False(gate.WaitAsync(6, Cancellation).AsTask().IsCompleted);
    }

    [Fact]
    public async Task Only_those_whose_number_is_reached_are_woken()
    {
        var gate = new ProgressGate(0);
        var (third, first, second) = (
            gate.WaitAsync(3, Cancellation).AsTask(),
            gate.WaitAsync(1, Cancellation).AsTask(),
            gate.WaitAsync(2, Cancellation).AsTask()
        );
        gate.Advance(2);
        await Task.WhenAll(first, second);
        Assert.False(third.IsCompleted);
        gate.Advance(1);
        Assert.Equal(2, gate.Reached);
        gate.Advance(9);
        await third;
    }

    [Fact]
    public async Task Cancelled_wait_throws_and_leaves_other_waiters_alone()
    {
        var gate = new ProgressGate(0);
        using var expiry = new CancellationTokenSource();
        var impatient = gate.WaitAsync(1, expiry.Token).AsTask();
        var patient = gate.WaitAsync(1, Cancellation).AsTask();
        await expiry.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => impatient);
        gate.Advance(1);
        await patient;
    }

    [Fact]
    public async Task Waiters_who_gave_up_are_forgotten_though_their_number_never_comes()
    {
        var gate = new ProgressGate(0);
        var patient = gate.WaitAsync(1, Cancellation).AsTask();
        for (var at = 0; at < 1_000; at++)
        {
            using var expiry = new CancellationTokenSource();
            var impatient = gate.WaitAsync(2 + at, expiry.Token).AsTask();
            await expiry.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => impatient);
        }

        Assert.InRange(gate.QueuedCount, 1, 130);
        gate.Advance(1);
        await patient;
    }

    [Fact]
    public async Task Advancing_gate_wakes_all_of_many_waiters()
    {
        var gate = new ProgressGate(0);
        var waits = Enumerable
            .Range(0, 8)
            .Select(worker =>
                Task.Run(
                    async () =>
                    {
                        for (var target = worker; target <= 20_000; target += 8)
                        {
                            await gate.WaitAsync(target, Cancellation);
                            Assert.True(gate.Reached >= target);
                        }
                    },
                    Cancellation
                )
            );
        var advance = Task.Run(
            () =>
            {
                for (var to = 1; to <= 20_000; to++)
                {
                    gate.Advance(to);
                }
            },
            Cancellation
        );
        await Task.WhenAll([.. waits, advance]).WaitAsync(TimeSpan.FromMinutes(1), Cancellation);
    }
}
