using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <content>
/// The part of a subscription's client with which a worker takes events. A <see cref="ClaimPoller"/> waits for a
/// <see cref="Claim"/>: some events that only this worker has for a time. The loop marks each event as begun and then
/// as finished, and disposing of the claim reports that to the cluster. <c>_path</c> is the subscription's URL path,
/// and <c>_calls</c> sends the requests.
/// </content>
public sealed partial class SubscriptionClient
{
    /// <summary>
    /// Receives events indefinitely. An event is acknowledged when the loop requests the next one, unless the loop body
    /// called <see cref="TakenEvent.Again"/>. If the body exits the loop with an exception or <c>break</c>, the event
    /// is redelivered. That counts as a failed attempt, unless the loop was cancelled. The client extends the claim
    /// while the body runs.
    /// </summary>
    /// <param name="options">The worker's name, and the size of its batches.</param>
    /// <param name="cancellationToken">Ends the loop with an <see cref="OperationCanceledException"/>.</param>
    /// <exception cref="RaftClusterException">
    /// The subscription is missing or lost, the token may not use it, the cluster stays unreachable, or the user who
    /// began the loop has signed out.
    /// </exception>
    public IAsyncEnumerable<TakenEvent> Take(
        TakeOptions? options = null,
        CancellationToken cancellationToken = default
    ) => TakeEachAsync(static (claim, taken) => new TakenEvent(claim, taken), options, cancellationToken);

    /// <summary>
    /// As <see cref="Take(TakeOptions?, CancellationToken)"/>, with the rows read as <typeparamref name="T"/>. An event
    /// whose row can't be deserialized fails its attempt without reaching the loop.
    /// </summary>
    /// <param name="type">The JSON metadata for reading rows without reflection.</param>
    /// <param name="options">The worker's name, and the size of its batches.</param>
    /// <param name="cancellationToken">Ends the loop with an <see cref="OperationCanceledException"/>.</param>
    public IAsyncEnumerable<TakenEvent<T>> Take<T>(
        JsonTypeInfo<T> type,
        TakeOptions? options = null,
        CancellationToken cancellationToken = default
    ) => TakeEachAsync(Reader(type, options), options, cancellationToken);

    /// <summary>Takes events, and reads their rows by reflection, as a table does.</summary>
    /// <param name="options">The worker's name, and the size of its batches.</param>
    /// <param name="cancellationToken">Ends the loop with an <see cref="OperationCanceledException"/>.</param>
    [RequiresUnreferencedCode(WebJson.UsesReflection)]
    [RequiresDynamicCode(WebJson.UsesReflection)]
    public IAsyncEnumerable<TakenEvent<T>> Take<T>(
        TakeOptions? options = null,
        CancellationToken cancellationToken = default
    ) => Take(WebJson.RowTypeOf<T>(), options, cancellationToken);

    /// <summary>
    /// Receives events in batches of up to <see cref="TakeOptions.Most"/>. A batch is acknowledged when the loop
    /// requests the next one, except for events on which the body called <see cref="TakenEvent.Again"/>.
    /// </summary>
    /// <param name="type">The JSON metadata for reading rows without reflection.</param>
    /// <param name="options">The worker's name, and the size of its batches.</param>
    /// <param name="cancellationToken">Ends the loop with an <see cref="OperationCanceledException"/>.</param>
    public async IAsyncEnumerable<IReadOnlyList<TakenEvent<T>>> TakeBatches<T>(
        JsonTypeInfo<T> type,
        TakeOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var read = Reader(type, options);
        var poller = new ClaimPoller(_calls, _path, options ?? new());
        while (true)
        {
            await using var claim = await poller.TakeAsync(poller.Max, cancellationToken);
            await poller.ThrowIfSignedOutAsync(cancellationToken);

            // The reader returns null for an event that it has failed as unreadable, and OfType leaves those out.
            List<TakenEvent<T>> batch = [.. claim.Events.Select(taken => read(claim, taken)).OfType<TakenEvent<T>>()];
            if (batch.Count > 0)
            {
                batch.ForEach(taken => claim.Begin(taken.Id));
                yield return batch.AsReadOnly();
                batch.ForEach(taken => claim.Finish(taken.Id));
            }
        }
    }

    /// <summary>Takes events in batches, and reads their rows by reflection, as a table does.</summary>
    /// <param name="options">The worker's name, and the size of its batches.</param>
    /// <param name="cancellationToken">Ends the loop with an <see cref="OperationCanceledException"/>.</param>
    [RequiresUnreferencedCode(WebJson.UsesReflection)]
    [RequiresDynamicCode(WebJson.UsesReflection)]
    public IAsyncEnumerable<IReadOnlyList<TakenEvent<T>>> TakeBatches<T>(
        TakeOptions? options = null,
        CancellationToken cancellationToken = default
    ) => TakeBatches(WebJson.RowTypeOf<T>(), options, cancellationToken);

    /// <summary>
    /// Returns a reader that fails only the event whose row can't be deserialized, so that one bad row does not stop
    /// every worker.
    /// </summary>
    private static Func<Claim, SubscriptionEvent, TakenEvent<T>?> Reader<T>(JsonTypeInfo<T> type, TakeOptions? options)
    {
        ArgumentNullException.ThrowIfNull(type);
        return (claim, taken) =>
        {
            try
            {
                return new TakenEvent<T>(claim, taken, type);
            }
            catch (Exception unread) when (unread is not OutOfMemoryException)
            {
                // The constructors and converters of the caller's type may throw anything.
                claim.Fail(
                    taken.Id,
                    after: null,
                    $"the row can't be deserialized as {typeof(T).Name}: {unread.Message}"
                );
                options?.OnUnreadable?.Invoke(taken, unread);
                return null;
            }
        };
    }

    /// <summary>
    /// Claims batches of events, and yields them one by one. Disposing a claim settles its events: those that were
    /// finished are done, one that was begun and not finished has failed, and the rest are released to other workers.
    /// </summary>
    private async IAsyncEnumerable<TEvent> TakeEachAsync<TEvent>(
        Func<Claim, SubscriptionEvent, TEvent?> read,
        TakeOptions? options,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
        where TEvent : TakenEvent
    {
        var poller = new ClaimPoller(_calls, _path, options ?? new());
        var time = _calls.Dispatcher.Time;
        // Start with one event, and adapt the batch size to the worker's speed.
        for (var max = 1; ; )
        {
            await using var claim = await poller.TakeAsync(max, cancellationToken);
            var begun = time.GetTimestamp();
            var count = 0;
            foreach (var taken in claim.Events)
            {
                cancellationToken.ThrowIfCancellationRequested();
                await poller.ThrowIfSignedOutAsync(cancellationToken);

                // Release the rest of the batch if the claim has expired, or this worker is too slow for it.
                if (claim.Lost.IsCancellationRequested || time.GetElapsedTime(begun) > ClaimPoller.MaxBatchTime)
                {
                    break;
                }

                count++;
                if (read(claim, taken) is { } typed)
                {
                    claim.Begin(taken.Id);
                    yield return typed;
                    claim.Finish(taken.Id);
                }
            }

            max = poller.NextSize(count, time.GetElapsedTime(begun));
        }
    }
}
