using RaftCluster.Node.Platform.Space;

namespace RaftCluster.Tests.Node.Platform.Space;

/// <summary>The stores of a node share one disk.</summary>
public sealed class DiskBudgetTests
{
    [Theory]
    [InlineData(1000, 700, 900)]
    [InlineData(400, 100, 300)]
    [InlineData(200, 50, 150)]
    [InlineData(0, 0, 0)]
    public void A_store_may_take_what_the_other_does_not_need(long room, long ofRows, long ofCopies)
    {
        var (budget, limits) = (new DiskBudget(), new long[2]);
        budget.Add(() => 100, limit => limits[0] = limit);
        budget.Add(() => 300, limit => limits[1] = limit);
        budget.Share(room);
        Assert.Equal((400, ofRows, ofCopies), (budget.Working, limits[0], limits[1]));
    }

    [Fact]
    public void One_store_at_a_time_gives_room_back()
    {
        var budget = new DiskBudget();
        Assert.True(budget.TryReclaim(() => budget.TryReclaim(() => true) is null));
        Assert.False(budget.TryReclaim(() => false));
    }
}
