using System.Buffers;
using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Auditing;

/// <summary>
/// Records who requested which administrative action on this node, and its outcome. Each action has one line before it
/// starts and one after it ends. An action whose first line can't be written is not started, and one without a second
/// line was interrupted. docs/operate/audit.md describes the lines.
/// </summary>
/// <param name="maxSize">The size in bytes at which the file is rotated.</param>
internal sealed class AuditLog(string path, long maxSize, string node, TimeProvider time) : IDisposable
{
    public const string FileName = "audit.jsonl";

    /// <summary>While a write has waited this long, new requests are rejected at once, to try another node.</summary>
    private static readonly TimeSpan _stalledAfter = TimeSpan.FromSeconds(5);

    private readonly AuditFile _file = new(System.IO.Path.GetFullPath(path), maxSize);
    private readonly SemaphoreSlim _writeLock = new(1, 1);

    // The write that waits for the disk; null for none.
    private volatile PendingWrite? _pending;
    private volatile string? _lastFailure;

    public string Path => PinnedDirectory.Describe(_file.Path);

    /// <summary>Whether a line waits for the disk.</summary>
    public bool IsWriting => _writeLock.CurrentCount == 0;

    /// <summary>Why lines can't be written: the disk is stalled, or the last write failed. Null if they can.</summary>
    public string? Problem => Stall ?? _lastFailure;

    private string? Stall =>
        _pending is { } pending && time.GetElapsedTime(pending.StartedAt) is var waited && waited >= _stalledAfter
            ? $"a write has waited for the disk for {(long)waited.TotalSeconds}s"
            : null;

    /// <summary>Limits how often a rejected request with a valid token is recorded.</summary>
    public AuditRateLimiter RejectionLimiter { get; } = new(burst: 100, interval: TimeSpan.FromSeconds(10), time);

    /// <summary>Limits how often a rejected request without a valid token is recorded.</summary>
    public AuditRateLimiter UnauthenticatedLimiter { get; } = new(burst: 20, interval: TimeSpan.FromMinutes(1), time);

    /// <summary>Creates the audit log of a node with these options.</summary>
    public static AuditLog Of(NodeOptions options, string folder, TimeProvider time) =>
        new(options.AuditLog ?? System.IO.Path.Combine(folder, FileName), options.AuditSize, options.Node, time);

    /// <summary>Creates the audit log of a data folder that no running node uses.</summary>
    public static AuditLog Of(string folder, string node) =>
        new(System.IO.Path.Combine(folder, FileName), NodeOptions.DefaultAuditSize, node, TimeProvider.System);

    /// <summary>Records that an action was requested.</summary>
    /// <exception cref="IOException">The line can't be written, so the action must not be started.</exception>
    /// <exception cref="UnauthorizedAccessException">
    /// The file may not be written, so the action must not be started.
    /// </exception>
    public async ValueTask<AuditEntry> BeginAsync(AuditAction action)
    {
        var entry = NewEntry(action);
        await WriteAsync("requested", entry, json => WriteAction(json, action));
        return entry;
    }

    /// <summary>Records that an action was requested, unless a stalled disk makes that take too long.</summary>
    /// <exception cref="IOException">The line can't be written in time, so the action must not be started.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    public async ValueTask<AuditEntry> BeginAsync(AuditAction action, TimeSpan timeout)
    {
        if (Stall is { } stall)
        {
            throw new IOException(stall);
        }

        var entry = NewEntry(action);
        var line = Format("requested", entry, json => WriteAction(json, action));
        var isInTime = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = new CancellationTokenSource(timeout, time);
        await using var onTimeout = deadline.Token.Register(() => isInTime.TrySetResult(false));
        var locking = _writeLock.WaitAsync(deadline.Token);
        await locking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (locking.IsCompletedSuccessfully)
        {
            // A write can't be cancelled, so it gets a thread that the request can leave behind.
            await await Task.WhenAny(OnOwnThreadAsync(Write), isInTime.Task);
        }

        return await isInTime.Task ? entry : throw TimedOut();

        void Write()
        {
            try
            {
                WriteLine(line);
                if (!isInTime.TrySetResult(true))
                {
                    WriteLine(Format("outcome", entry, json => WriteOutcome(json, entry, NotApplied)));
                }
            }
            finally
            {
                _writeLock.Release();
            }
        }
    }

    /// <summary>Records the outcome of an action.</summary>
    /// <param name="outcome">
    /// The outcome: <c>applied</c>, <c>not-applied</c>, <c>accepted</c> or <c>unknown</c>.
    /// </param>
    /// <param name="writeDetails">Writes additional properties; null for none.</param>
    /// <exception cref="IOException">It can't be written, or is queued for a stalled disk.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    public ValueTask EndAsync(AuditEntry entry, string outcome, Action<Utf8JsonWriter>? writeDetails = null) =>
        UnlessStalledAsync(
            WriteAsync(
                "outcome",
                entry,
                json =>
                {
                    WriteOutcome(json, entry, outcome);
                    writeDetails?.Invoke(json);
                }
            )
        );

    /// <summary>Records a completed action in a single line.</summary>
    /// <exception cref="IOException">It can't be written.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    public ValueTask RecordAsync(AuditAction action) =>
        WriteAsync("done", NewEntry(action), json => WriteAction(json, action));

    /// <summary>Like <see cref="RecordAsync"/>, for a running node, which must not wait for a stalled disk.</summary>
    /// <exception cref="IOException">It can't be written, or the disk is stalled.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    public ValueTask RecordUnlessStalledAsync(AuditAction action) =>
        Stall is { } stall ? throw new IOException(stall) : UnlessStalledAsync(RecordAsync(action));

    /// <summary>The outcome of an action that took effect.</summary>
    public const string Applied = "applied";

    /// <summary>The outcome of an action that had no effect.</summary>
    public const string NotApplied = "not-applied";

    /// <summary>The outcome of an action that may or may not have taken effect.</summary>
    public const string Unknown = "unknown";

    public static IOException TimedOut() => new("the write did not finish within the request's timeout");

    public static bool IsFailure(Exception failed) => failed is IOException or UnauthorizedAccessException;

    public void Dispose()
    {
        _file.Dispose();
        _writeLock.Dispose();
    }

    private AuditEntry NewEntry(AuditAction action) =>
        new(action, RandomNumberGenerator.GetHexString(16, lowercase: true), time.GetTimestamp());

    private void WriteOutcome(Utf8JsonWriter json, AuditEntry entry, string outcome)
    {
        json.WriteString("outcome", outcome);
        json.WriteNumber("tookMs", (long)time.GetElapsedTime(entry.StartedAt).TotalMilliseconds);
    }

    private static void WriteAction(Utf8JsonWriter json, AuditAction action)
    {
        json.WriteStartObject("by");
        action.By(json);
        json.WriteEndObject();
        action.Parameters(json);
    }

    /// <summary>
    /// Writes one line of JSON, and returns when it is on disk. <paramref name="phase"/> is <c>requested</c>,
    /// <c>outcome</c>, or <c>done</c> for an action with a single line.
    /// </summary>
    private async ValueTask WriteAsync(string phase, AuditEntry entry, Action<Utf8JsonWriter> writeDetails)
    {
        var line = Format(phase, entry, writeDetails);
        await _writeLock.WaitAsync();
        try
        {
            await OnOwnThreadAsync(() => WriteLine(line));
        }
        finally
        {
            _writeLock.Release();
        }
    }

    private async ValueTask UnlessStalledAsync(ValueTask write)
    {
        var writing = write.AsTask();
        try
        {
            await writing.WaitAsync(Stall is null ? _stalledAfter : TimeSpan.Zero, time);
        }
        catch (TimeoutException)
        {
            BackgroundTasks.Forget("audit log", OnFailure.Log, writing);
            throw new IOException("the disk is stalled; the line will be written when it responds");
        }
    }

    // A hung disk must not hold a thread of the pool, on which consensus runs.
    private static Task OnOwnThreadAsync(Action write) =>
        Task.Factory.StartNew(
            write,
            CancellationToken.None,
            TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
            TaskScheduler.Default
        );

    private void WriteLine(ReadOnlyMemory<byte> line)
    {
        _pending = new PendingWrite(time.GetTimestamp());
        try
        {
            _file.Write(line.Span);
            _lastFailure = null;
        }
        catch (Exception failed) when (IsFailure(failed))
        {
            _lastFailure = OneLine.Of(failed);
            throw;
        }
        finally
        {
            _pending = null;
        }
    }

    private ReadOnlyMemory<byte> Format(string phase, AuditEntry entry, Action<Utf8JsonWriter> writeDetails)
    {
        var line = new ArrayBufferWriter<byte>(512);
        using (var json = new Utf8JsonWriter(line, JsonText.Options))
        {
            json.WriteStartObject();
            json.WriteString(
                "time",
                time.GetUtcNow().UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture)
            );
            json.WriteString("phase", phase);
            json.WriteString("id", entry.Id);
            json.WriteString("node", node);
            json.WriteString("action", entry.Action.Name);
            if (NodeTrace.Current is { } trace)
            {
                json.WriteString("trace_id", trace.TraceId.ToHexString());
            }

            writeDetails(json);
            json.WriteEndObject();
        }

        line.Write("\n"u8);
        return line.WrittenMemory;
    }

    private sealed record PendingWrite(long StartedAt);
}

/// <summary>An action to record in the audit log.</summary>
/// <param name="Name">Its name, such as <c>member.add</c>.</param>
/// <param name="By">Writes the caller's identity as JSON properties.</param>
/// <param name="Parameters">Writes the action's parameters as JSON properties. They must not include secrets.</param>
internal sealed record AuditAction(string Name, Action<Utf8JsonWriter> By, Action<Utf8JsonWriter> Parameters)
{
    /// <summary>An action that the node takes itself, because of its startup options.</summary>
    public static AuditAction OfNode(string name, Action<Utf8JsonWriter> parameters) =>
        new(name, static json => json.WriteString("node", "itself"), parameters);

    /// <summary>An action of the operating system user who runs this process.</summary>
    public static AuditAction OfUser(string name, Action<Utf8JsonWriter> parameters) =>
        new(
            name,
            static json =>
            {
                json.WriteString("user", ProcessUser.Name);
                json.WriteNumber("pid", Environment.ProcessId);
            },
            parameters
        );

    public static AuditAction Of(ReplacementStep step) =>
        OfNode(
            "member.replace",
            json =>
            {
                json.WriteString("step", step.Step);
                json.WriteString("member", step.Member);
                if (step.Successor is { } successor)
                {
                    json.WriteString("successor", successor);
                }

                json.WriteString("outcome", step.IsCommitted ? AuditLog.Applied : AuditLog.Unknown);
            }
        );

    /// <summary>The start of a node: how it is configured, without secrets.</summary>
    public static AuditAction Start(NodeOptions options) =>
        OfUser(
            "node.start",
            json =>
            {
                json.WriteString("version", Product.Version);
                json.WriteStartObject("options");
                foreach (var (name, value) in options.SpecifiedValues)
                {
                    json.WriteString(name, OptionRedaction.Redact(name, value));
                }

                json.WriteEndObject();
            }
        );
}

/// <summary>An action whose start is recorded in the audit log.</summary>
/// <param name="Id">The id that links its two lines.</param>
internal sealed record AuditEntry(AuditAction Action, string Id, long StartedAt);
