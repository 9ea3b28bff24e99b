using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.Node.Platform.Budgets;

public sealed class MemoryBudgetTests
{
    private const long MiB = 1 << 20;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public void A_pool_keeps_its_guarantee_while_another_borrows_all_the_rest()
    {
        var root = new MemoryBudget("root", 100, BudgetUnit.Files);
        var greedy = root.AddPool("greedy", guaranteed: 10, maximum: 100);
        var modest = root.AddPool("modest", guaranteed: 20, maximum: 100);

        using var borrowed = greedy.TryReserve(80);

        Assert.NotNull(borrowed);
        Assert.Null(greedy.TryReserve(1));
        Assert.Null(modest.TryReserve(21));
        Assert.NotNull(modest.TryReserve(20));
        Assert.Equal(100, root.Used);
    }

    [Fact]
    public void An_owner_takes_half_of_the_rest_and_anonymous_callers_an_eighth()
    {
        var pool = new MemoryBudget("pool", 64, BudgetUnit.Files);

        Assert.Equal(8, TakeAll(new MemoryBudget("pool", 64, BudgetUnit.Files), MemoryBudget.Anonymous));
        Assert.Equal(32, TakeAll(pool, "first"));
        Assert.Equal(16, TakeAll(pool, "second"));
        Assert.Equal(16, TakeAll(pool, owner: null));
    }

    [Fact]
    public void Small_reservations_go_on_beside_large_ones()
    {
        var pool = new MemoryBudget("pool", 4 * MiB);

        Assert.NotNull(pool.TryReserve(3 * MiB));

        Assert.True(pool.IsFull);
        Assert.Null(pool.TryReserve(MemoryBudget.MaxSmallSize + 1));
        Assert.NotNull(pool.TryReserve(MemoryBudget.MaxSmallSize));
    }

    [Fact]
    public void An_item_that_is_larger_than_the_pool_goes_alone()
    {
        var pool = new MemoryBudget("pool", 4 * MiB);
        using var first = pool.Open("owner");

        Assert.False(first.TryResize(9 * MiB));
        Assert.True(first.TryResize(9 * MiB, Admission.OrAlone));
        Assert.False(pool.Open("other").TryResize(9 * MiB, Admission.OrAlone));
    }

    [Fact]
    public async Task Waiters_keep_their_order_and_get_what_another_pool_gives_back()
    {
        var root = new MemoryBudget("root", 16 * MiB);
        var pool = root.AddPool("pool", guaranteed: 0, maximum: 16 * MiB);
        var other = root.AddPool("other", guaranteed: 0, maximum: 16 * MiB);
        using var own = pool.TryReserve(MiB);
        var borrowed = other.TryReserve(13 * MiB)!;

        var large = pool.ReserveAsync(8 * MiB, null, Stop).AsTask();
        var later = pool.ReserveAsync(MiB, null, Stop).AsTask();
        Assert.Equal(MiB, pool.Used);
        borrowed.Dispose();

        Assert.Equal(8 * MiB, (await large).Amount);
        Assert.Equal(MiB, (await later).Amount);
    }

    [Fact]
    public async Task A_waiter_that_gives_up_or_is_at_its_own_limit_holds_up_nobody()
    {
        var pool = new MemoryBudget("pool", 16 * MiB);
        using var held = pool.TryReserve(8 * MiB, "greedy");
        using var impatient = new CancellationTokenSource();
        var greedy = pool.ReserveAsync(MiB, "greedy", Stop).AsTask();
        var large = pool.ReserveAsync(7 * MiB, null, impatient.Token).AsTask();
        var last = pool.ReserveAsync(MiB, null, Stop).AsTask();

        await impatient.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => large);
        Assert.Equal(MiB, (await last).Amount);
        Assert.False(greedy.IsCompleted);
    }

    [Theory]
    [InlineData(96)]
    [InlineData(384)]
    [InlineData(65_536)]
    public void All_pools_together_never_exceed_the_root(long heapMiB)
    {
        var budgets = new NodeBudgets(new MemoryPlan(heapMiB * MiB), files: 4096, clientConnections: 2048);
        var random = new Random(1);
        var root = budgets.Memory;
        var held = Enumerable.Range(0, 200).Select(at => root.Pools[at % root.Pools.Count].Open()).ToList();

        for (var step = 0; step < 2_000; step++)
        {
            _ = held[random.Next(held.Count)].TryResize(random.NextInt64(root.Maximum / 30));
            Assert.InRange(root.Used, 0, root.Maximum);
        }

        Assert.Equal(held.Sum(static reservation => reservation.Amount), root.Used);
        Assert.All(root.Pools, static pool => Assert.True(pool.Available >= pool.Guaranteed - pool.Used));
        held.ForEach(static reservation => reservation.Dispose());
        Assert.Equal(0, root.Used);
    }

    private static int TakeAll(MemoryBudget pool, string? owner)
    {
        var count = 0;
        while (pool.TryReserve(1, owner) is not null)
        {
            count++;
        }

        return count;
    }
}
