using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine;

/// <summary>A store that is too large for one step of a pass.</summary>
public sealed class StoreScrubTests
{
    [Theory, InlineData(0), InlineData(0.5), InlineData(0.9)]
    public void Pass_in_steps_finds_a_flip_that_the_stores_cache_hides(double share)
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path);
        var random = new Random(1);
        store.Do([.. Enumerable.Range(0, 200).Select(row => Entries.Put($"{row}", random.GetHexString(1000)))]);
        store.Flush();
        Assert.All(Enumerable.Range(0, 200), row => Assert.NotNull(store.Value($"{row}")));
        Assert.InRange(StepsOfAPass(folder.Path), 4, 6);

        var file = BitRot.FlipRows(folder.Path, share);

        var found = Assert.Throws<StorageException>(() => StepsOfAPass(folder.Path));
        Assert.Equal(StorageFault.Corrupt, found.Fault);
        Assert.Contains(file, found.Message, StringComparison.Ordinal);
    }

    private static int StepsOfAPass(string folder)
    {
        var scrub = new StoreScrub(stepBytes: 50_000);
        return Enumerable.Range(1, 100).First(_ => scrub.Step(folder));
    }
}
