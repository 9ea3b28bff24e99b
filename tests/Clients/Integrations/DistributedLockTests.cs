using Medallion.Threading;
using Medallion.Threading.RaftCluster;
using RaftCluster.Client;

namespace RaftCluster.Tests.Integrations;

public sealed class DistributedLockTests : NodeTests
{
    private RaftClusterDistributedSynchronizationProvider Locks => new(Client, new() { Expiry = Hour });

    [Theory, InlineData("jobs"), InlineData(""), InlineData("a~rw/\0")]
    public async Task Lock_has_one_holder_whose_fence_ends_with_the_hold(string name)
    {
        var held = await Locks.AcquireLockAsync(name, cancellationToken: Cancellation);
        var fenced = new WriteOptions { Fences = [held.GetFence()] };
        Assert.Null(await Locks.TryAcquireLockAsync(name, cancellationToken: Cancellation));
        Assert.IsType<PutResult.Written>(await Client.PutAsync("a", default, fenced, Cancellation));

        await held.DisposeAsync();

        await Assert.ThrowsAsync<FencedException>(() => Client.PutAsync("a", default, fenced, Cancellation));
        await using var next = await Locks.AcquireLockAsync(name, cancellationToken: Cancellation);
        Assert.True(next.GetFence().Number > held.GetFence().Number);
    }

    [Fact]
    public async Task Writer_waits_for_all_readers_and_later_readers_wait_for_it()
    {
        var shared = Locks.CreateReaderWriterLock("a");
        var first = await shared.AcquireReadLockAsync(cancellationToken: Cancellation);
        var second = await shared.AcquireReadLockAsync(cancellationToken: Cancellation);
        var writer = shared.AcquireWriteLockAsync(cancellationToken: Cancellation).AsTask();
        await TicketsAsync(3);

        await first.DisposeAsync();
        Assert.Null(await shared.TryAcquireReadLockAsync(cancellationToken: Cancellation));
        Assert.False(writer.IsCompleted);
        await second.DisposeAsync();

        await using var writing = await writer;
        Assert.Null(await shared.TryAcquireWriteLockAsync(cancellationToken: Cancellation));
    }

    [Fact]
    public async Task Semaphore_passes_on_the_place_of_any_holder_that_ends()
    {
        var semaphore = Locks.CreateSemaphore("a", 2);
        await using var first = await semaphore.AcquireAsync(cancellationToken: Cancellation);
        await using var second = await semaphore.AcquireAsync(cancellationToken: Cancellation);
        await Assert.ThrowsAsync<TimeoutException>(() =>
            semaphore.AcquireAsync(TimeSpan.FromMilliseconds(20), Cancellation).AsTask()
        );
        var third = semaphore.AcquireAsync(cancellationToken: Cancellation).AsTask();
        await TicketsAsync(3);

        await Client.Locks.ReleaseAsync(first.GetFence().Lock, new() { Force = true }, Cancellation);

        await using var next = await third;
        await Assert.ThrowsAsync<FencedException>(() =>
            Client.PutAsync("a", default, new() { Fences = [first.GetFence()] }, Cancellation)
        );
    }

    [Fact]
    public async Task Waiter_that_gives_up_leaves_the_queue()
    {
        var semaphore = Locks.CreateSemaphore("a", 1);
        await using var held = await semaphore.AcquireAsync(cancellationToken: Cancellation);
        using var giveUp = new CancellationTokenSource();
        using var handler = new Interceptor(request =>
            request.RequestUri!.AbsolutePath == "/v1/changes" ? giveUp.CancelAsync() : Task.CompletedTask
        );
        using var other = new RaftClusterClient(ClientOptions with { Handler = handler });

        var waiter = new RaftClusterDistributedSemaphore("a", 1, other, new() { Expiry = Hour })
            .AcquireAsync(cancellationToken: giveUp.Token)
            .AsTask();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiter);
        Assert.Single(await Client.Locks.ListAsync(cancellation: Cancellation).ToListAsync(Cancellation));
    }

    [Fact]
    public async Task Writer_that_will_not_wait_takes_no_ticket_beside_readers()
    {
        var shared = Locks.CreateReaderWriterLock("a");
        await using var reader = await shared.AcquireReadLockAsync(cancellationToken: Cancellation);

        Assert.Null(shared.TryAcquireWriteLock(cancellationToken: Cancellation));

        Assert.Equal(reader.GetFence().Number, (await Client.GetAsync("a", null, Cancellation)).Source.Revision);
    }

    private Task TicketsAsync(int count) =>
        Eventually.HoldsAsync(
            $"{count} tickets",
            async () => await Client.Locks.ListAsync(cancellation: Cancellation).CountAsync(Cancellation) == count
        );
}
