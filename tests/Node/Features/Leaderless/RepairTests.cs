using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Copies that differ, or were lost, become equal.</summary>
public sealed class RepairTests
{
    private static readonly RowOptions One = new(W: 1, R: 1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Counts_that_wait_for_their_turn_ask_only_once_they_have_it()
    {
        await using var copies = TestCopies.Start(2);
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        copies[2].Arriving = (_, _) => gate.Task;
        var counts = Enumerable.Range(0, 3).Select(_ => copies[1].StatesAsync()).ToList();

        copies.SetVoters([1]);
        gate.SetResult();

        Assert.Equal([2, 2, 1], (await Task.WhenAll(counts)).Select(static states => states.Length));
    }

    [Fact]
    public async Task Comparisons_that_people_ask_for_take_turns()
    {
        await using var copies = TestCopies.Start(2);
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        copies[2].Arriving = (_, _) => gate.Task;
        var first = copies[1].Node.Admin.CompareAsync(copies[1].Table, Cancellation);

        // Without other voters, the second has nothing else to wait for.
        copies.SetVoters([1]);
        var second = copies[1].Node.Admin.CompareAsync(copies[1].Table, Cancellation);
        var hasPassed = second.IsCompleted && !first.IsCompleted;
        gate.SetResult();

        Assert.False(hasPassed);
        Assert.Single(await first);
        Assert.Empty(await second);
    }

    [Fact]
    public async Task Lists_and_one_comparison_bring_three_different_copies_together()
    {
        await using var copies = TestCopies.Start(3);
        var keys = Enumerable.Range(0, 3600).Select(key => $"{key:0000}").ToList();
        copies.Nodes.ToList().ForEach(node => node.RefuseRepairs());
        copies[1].IsAway = copies[2].IsAway = true;
        await Task.WhenAll(keys.Select((key, at) => copies[1 + (at < 1500 ? 1 : at % 3)].PutAsync(key, "1", One)));
        foreach (var node in copies.Nodes)
        {
            await node.StopAsync();
            node.Begin();
        }

        copies[1].IsAway = copies[2].IsAway = false;
        Assert.Equal(keys, await ListAsync(copies[1], descending: false));
        Assert.Equal(Enumerable.Reverse(keys), await ListAsync(copies[1], descending: true));

        copies[2].Arriving = copies[3].Arriving = null;
        while (
            (await copies[1].Node.Admin.CompareAsync(copies[1].Table, Cancellation)).Any(other =>
                !other.Result.IsFinished
            )
        )
        {
            // A frame was lost before the way was open.
        }

        await copies[1].Node.Admin.CompareAsync(copies[1].Table, Cancellation);
        Assert.Equal(keys.Count, Assert.Single((await copies[1].StatesAsync()).Distinct())!.Rows);
    }

    [Theory]
    [InlineData("")]
    [InlineData("log")]
    public async Task Two_lost_disks_of_three_answer_only_when_an_operator_accepts_the_loss(string part)
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("42", "1", new RowOptions(W: 3));
        await copies[2].LoseDiskAsync(part);
        await copies[3].LoseDiskAsync(part);
        copies[2].Begin();
        copies[3].Begin();
        await copies[2].Node.Admin.CompareAsync(copies[2].Table, Cancellation);
        Assert.Equal(new RowOutcome.TooFewReplicas(1, 2, 3), await copies[2].GetAsync("42"));

        await copies[2].Node.Admin.AcceptLossAsync(copies[2].Table, Cancellation);
        Assert.Equal("1", await copies[2].ValueAsync("42"));
    }

    [Fact]
    public void Hints_are_bounded_and_a_row_missed_during_delivery_stays_noted()
    {
        var hints = new Hints(maxBytes: 100);
        Assert.Equal([true, true, true, false], [hints.Add([1]), hints.Add([2]), hints.Add([1]), hints.Add([3])]);
        Assert.Equal(2, hints.Take(10).Count);
        hints.Add([1]);
        hints.Return([]);
        Assert.Equal([1], Assert.Single(hints.Take(10)));
    }

    private static async Task<List<string>> ListAsync(TestHolder node, bool descending)
    {
        var keys = new List<string>();
        for (KeyRange? left = KeyRange.All; left is { } range; )
        {
            var (page, _) = await node.Node.Pages.ReadAsync(
                node.Table,
                range,
                descending,
                new RowOptions(R: RowOptions.All),
                Cancellation
            );
            keys.AddRange(page!.Rows.Select(row => Encoding.UTF8.GetString(row.Key)));
            left = page.Rest;
        }

        return keys;
    }
}
