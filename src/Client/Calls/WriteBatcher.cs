using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>A write in the form of an item of <c>POST /v1/batch</c>.</summary>
/// <param name="Operation">put or delete.</param>
/// <param name="Key">The row's key in the table kv.</param>
/// <param name="Value">A put's value.</param>
/// <param name="ContentType">Its media type; null for none.</param>
internal sealed record BatchedWrite(string Operation, string Key, ReadOnlyMemory<byte> Value, string? ContentType);

/// <summary>
/// Batches concurrent writes, per node and access token: the writes that arrive while a request is in flight form the
/// next request. A node batches its proposals in the same way, so this adds little latency and saves requests. Each
/// write gets its own response, as if it had been sent alone, and is retried individually.
/// </summary>
/// <remarks>
/// <see cref="Dispatcher"/> calls <see cref="TryAsync"/> for each attempt of such a write, which queues it and waits.
/// There is no background loop. The queue is flushed when a write arrives, when a batch ends, and by a timer if the
/// last batch is slow. The first write to an idle node is therefore sent at once, in a batch of one.
/// </remarks>
/// <param name="options">The client's options.</param>
/// <param name="tokens">The source of the client's token; null if that is fixed.</param>
/// <param name="send">
/// Sends one request to a node, within a time limit. Its result is the response, or <c>NotSent</c>, or <c>Lost</c> if
/// the request may have been applied.
/// </param>
internal sealed class WriteBatcher(
    RaftClusterOptions options,
    TokenSource? tokens,
    Func<Call, Uri, TimeSpan, CancellationToken, Task<Attempt>> send
)
{
    /// <summary>
    /// The maximum size of a batched value. For larger values the bytes dominate the cost, not the requests.
    /// </summary>
    internal const int MaxValueLength = 16 << 10;

    internal const int MaxInFlight = 8;

    /// <summary>
    /// How long the next batch waits for the previous one's response. The limit keeps a distant node's round trip from
    /// delaying writes.
    /// </summary>
    internal static readonly TimeSpan MaxBatchDelay = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// The maximum number of writes in a batch, which limits how many outcomes a broken request leaves unknown.
    /// </summary>
    internal const int MaxItems = 256;

    private const int MaxBytes = 1 << 20;

    /// <summary>An estimate of an item's bytes besides its value.</summary>
    private const int ItemOverheadBytes = 512;

    private static readonly JsonWriterOptions _writing = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        SkipValidation = true,
    };

    private static readonly ExecutionContext _emptyContext = CaptureEmptyContext();

    // Retries have their own queues, because the header that marks them applies to a whole batch.
    private readonly ConcurrentDictionary<(Uri Endpoint, string? Token, bool IsRepeat), NodeQueue> _queues = new();

    private readonly TimeProvider _time = options.Time;

    /// <summary>Whether the token may depend on the caller, whose context a batch does not have.</summary>
    private bool HasProvider => tokens is { Peek: null };

    /// <summary>Tries a write at a node, together with others.</summary>
    /// <param name="call">The write.</param>
    /// <param name="endpoint">The node.</param>
    /// <param name="limit">The time limit of the attempt.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The attempt's result; null if nothing was applied and the write must be sent unbatched.</returns>
    internal async Task<Attempt?> TryAsync(Call call, Uri endpoint, TimeSpan limit, CancellationToken cancellation)
    {
        var waiting = new PendingWrite(call, _time.GetTimestamp(), limit);
        using var end = new CancellationTokenSource(limit, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(end.Token, cancellation);
        try
        {
            var token = tokens is null
                ? null
                : HeaderText.OrNone(await tokens.GetAsync(null, either.Token), "The token");
            if (call.Owner?.Allows(token) == false)
            {
                using var rejection = CallOwner.Rejection();
                return await ResponseReader.ReadAsync(rejection, _time, timer: null, max: null, cancellation);
            }

            var queue = _queues.GetOrAdd(
                (endpoint, token, call.IsRepeat == true),
                static key => new NodeQueue(key.Token, key.IsRepeat)
            );
            lock (queue)
            {
                queue.Queue.Enqueue(waiting);
            }

            SendReadyBatches(queue, endpoint);
            return await waiting.Completion.Task.WaitAsync(either.Token);
        }
        catch (OperationCanceledException stopped) when (either.IsCancellationRequested)
        {
            // If the write is still queued, claiming it here keeps it from being sent.
            var isSent = !waiting.TryClaim();
            cancellation.ThrowIfCancellationRequested();
            return isSent
                ? new Attempt.Lost("no response in time", stopped)
                : new Attempt.NotSent("the write timed out in the client's queue before it was sent", stopped);
        }
        catch (Exception failed)
            when (failed is HttpRequestException or IOException or OperationCanceledException && waiting.TryClaim())
        {
            // The callback has not reached its vault or identity provider.
            return new Attempt.NotSent(AttemptSender.Reason(failed), failed);
        }
    }

    /// <summary>.NET does not expose its empty context, but a thread that inherits none has it.</summary>
    private static ExecutionContext CaptureEmptyContext()
    {
        ExecutionContext? empty = null;
        var thread = new Thread(() => empty = ExecutionContext.Capture());
        thread.UnsafeStart();
        thread.Join();
        return empty!;
    }

    private void SendReadyBatches(NodeQueue queue, Uri endpoint)
    {
        while (TakeBatch(queue, endpoint) is { } batch)
        {
            // A batch serves many callers, so it must not inherit one caller's trace, user or synchronization context.
            ExecutionContext.Run(
                _emptyContext,
                state =>
                {
                    SynchronizationContext.SetSynchronizationContext(null);
                    _ = ExchangeAsync(queue, endpoint, batch);
                },
                state: null
            );
        }
    }

    /// <summary>Takes the next batch from the queue; null if none should be sent now.</summary>
    private List<PendingWrite>? TakeBatch(NodeQueue queue, Uri endpoint)
    {
        lock (queue)
        {
            if (queue.InFlight == MaxInFlight)
            {
                return null;
            }

            // While a batch is in flight, let the next one fill up, unless it is full or has waited long enough.
            var mayFillUp = queue.InFlight > 0 && queue.Queue.Count < MaxItems;
            if (mayFillUp && !IsDueOrScheduleCheck(queue, endpoint))
            {
                return null;
            }

            var taken = new List<PendingWrite>();
            var bytes = 0;
            while (taken.Count < MaxItems && bytes < MaxBytes && queue.Queue.TryDequeue(out var next))
            {
                // The claim fails for a write whose caller has timed out or cancelled.
                if (next.TryClaim())
                {
                    taken.Add(next);
                    bytes += ItemOverheadBytes + next.Call.BatchItem!.Value.Length;
                }
            }

            if (taken.Count == 0)
            {
                // Tokens come and go. A write that still joins this queue flushes it as usual.
                if (queue is { InFlight: 0, Token: not null })
                {
                    _ = _queues.TryRemove(new((endpoint, queue.Token, queue.IsRepeat), queue));
                }

                return null;
            }

            queue.InFlight++;
            queue.SentAt = _time.GetTimestamp();
            return taken;
        }
    }

    /// <summary>
    /// Whether the last request has been in flight so long that the next should be sent in parallel. If not, schedules
    /// another check. Called under the queue's lock.
    /// </summary>
    private bool IsDueOrScheduleCheck(NodeQueue queue, Uri endpoint)
    {
        var left = MaxBatchDelay - _time.GetElapsedTime(queue.SentAt);
        if (left <= TimeSpan.Zero)
        {
            return true;
        }

        if (queue.Queue.Count > 0 && !queue.IsTimerRunning)
        {
            queue.IsTimerRunning = true;
            queue.Timer ??= _time.CreateTimer(
                _ => OnTimer(queue, endpoint),
                null,
                Timeout.InfiniteTimeSpan,
                Timeout.InfiniteTimeSpan
            );
            queue.Timer.Change(left, Timeout.InfiniteTimeSpan);
        }

        return false;
    }

    private void OnTimer(NodeQueue queue, Uri endpoint)
    {
        lock (queue)
        {
            queue.IsTimerRunning = false;
        }

        SendReadyBatches(queue, endpoint);
    }

    private async Task ExchangeAsync(NodeQueue queue, Uri endpoint, List<PendingWrite> batch)
    {
        try
        {
            // The batch is safe to send twice only if each of its writes is.
            var call = new Call(HttpMethod.Post, "/v1/batch")
            {
                Body = Compose(batch),
                Credentials = HasProvider ? options.WithOnlyToken(queue.Token) : null,
                // All writes of a queue were allowed the same token, so any one stands for their user.
                Owner = batch[0].Call.Owner,
                ContentType = "application/json",
                IsRepeatable = batch.TrueForAll(static waiting => waiting.Call.Kind is CallKind.RepeatableWrite),
                IsRepeat = queue.IsRepeat ? true : null,
                FirstTriedAt = queue.IsRepeat ? batch.Min(static waiting => waiting.Call.FirstTriedAt) : null,
            };

            // The batch runs as long as its most patient caller waits. No single caller may cancel it for the others.
            var attempt = await send(call, endpoint, batch.Max(waiting => waiting.Left(_time)), CancellationToken.None);
            Complete(batch, attempt);
        }
        catch (Exception failure)
        {
            // Fail every write of the batch.
            batch.ForEach(waiting => waiting.Completion.TrySetException(failure));
        }
        finally
        {
            lock (queue)
            {
                queue.InFlight--;
            }

            SendReadyBatches(queue, endpoint);
        }
    }

    private void Complete(List<PendingWrite> batch, Attempt attempt)
    {
        if (attempt is Attempt.Responded { Status: HttpStatusCode.OK } response)
        {
            CompleteEach(batch, response);
            return;
        }

        // These statuses reject the batch as a whole, so none of its writes was applied.
        var isRejected =
            attempt is Attempt.Responded
            {
                Status: HttpStatusCode.BadRequest
                    or HttpStatusCode.NotFound
                    or HttpStatusCode.MethodNotAllowed
                    or HttpStatusCode.RequestEntityTooLarge
                    or HttpStatusCode.UnsupportedMediaType,
            };

        // A write that is sent alone asks the provider again, which may have a newer token by now.
        isRejected |= HasProvider && attempt is Attempt.Responded { Status: HttpStatusCode.Unauthorized };

        // After a rejection, which one invalid item is enough for, null makes each caller send its write alone and get
        // its own response. Any other failure, such as a broken connection, is the result of every write.
        batch.ForEach(waiting => waiting.Completion.TrySetResult(isRejected ? null : attempt));
    }

    private static void CompleteEach(List<PendingWrite> batch, Attempt.Responded response)
    {
        Attempt[] responses = [];
        Exception? wrong = null;
        try
        {
            using var body = JsonDocument.Parse(response.Body);
            responses =
            [
                .. body
                    .RootElement.GetProperty("items")
                    .EnumerateArray()
                    .Select(item => BatchItems.ResponseOf(response, item)),
            ];
        }
        catch (Exception failure)
            when (failure is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            wrong = failure;
        }

        // Without one result for each write, something between the client and the node has replaced the response, so
        // all outcomes are unknown.
        var lost =
            responses.Length == batch.Count
                ? null
                : new Attempt.Lost(
                    "the response does not have a result for each item",
                    wrong ?? new InvalidDataException($"{responses.Length} of {batch.Count}")
                );
        for (var at = 0; at < batch.Count; at++)
        {
            batch[at].Completion.TrySetResult(lost ?? responses[at]);
        }
    }

    private static byte[] Compose(List<PendingWrite> batch)
    {
        var text = new ArrayBufferWriter<byte>(batch.Count * ItemOverheadBytes);
        using (var json = new Utf8JsonWriter(text, _writing))
        {
            json.WriteStartObject();
            json.WriteStartArray("items");
            foreach (var waiting in batch)
            {
                BatchItems.Write(json, waiting.Call);
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        return text.WrittenSpan.ToArray();
    }

    /// <summary>The queue and state for one node and token. Lock the object itself to access it.</summary>
    private sealed class NodeQueue(string? token, bool isRepeat)
    {
        public string? Token => token;

        public bool IsRepeat => isRepeat;

        public Queue<PendingWrite> Queue { get; } = new();

        public int InFlight { get; set; }

        public long SentAt { get; set; }

        public bool IsTimerRunning { get; set; }

        /// <summary>
        /// Flushes the queued writes. It holds no resources once it has fired, so it is never disposed.
        /// </summary>
        public ITimer? Timer { get; set; }
    }

    /// <summary>A write that is queued or waiting for its response.</summary>
    private sealed class PendingWrite(Call call, long since, TimeSpan limit)
    {
        private int _taken;

        public Call Call => call;

        public TaskCompletionSource<Attempt?> Completion { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>The time until its limit, but always more than zero.</summary>
        public TimeSpan Left(TimeProvider time) =>
            limit - time.GetElapsedTime(since) is { Ticks: > 0 } left ? left : TimeSpan.FromMilliseconds(1);

        /// <summary>Claims the write, either to send it or to withdraw it. Only the first caller succeeds.</summary>
        public bool TryClaim() => Interlocked.Exchange(ref _taken, 1) == 0;
    }
}
