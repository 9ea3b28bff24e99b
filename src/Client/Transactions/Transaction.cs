using System.Buffers;
using System.Net;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// Builds an atomic transaction over any rows of any tables. If all conditions hold, the <c>Then</c> operations run,
/// and otherwise the <c>Else</c> operations. They are applied in one revision, or not at all.
/// </summary>
/// <example>
/// <code>
/// var from = RowAddress.In("accounts", "ada");
/// var to = RowAddress.In("accounts", "ben");
/// var taken = from.Add(-5, "balance");
/// var result = await client.Transaction()
///     .If(from.Column("balance", Comparison.GreaterOrEqual, 5))
///     .Then(taken, to.Add(5, "balance"))
///     .CommitAsync();
/// Console.WriteLine(result.Succeeded ? $"Ada has {result.Of(taken).Value} left." : "Ada has less than 5.");
/// </code>
/// </example>
public class Transaction
{
    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;
    private readonly List<Condition> _if = [];
    private readonly List<Operation> _then = [];
    private readonly List<Operation> _else = [];

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected Transaction()
    {
        _dispatcher = null!;
        _requests = null!;
    }

    internal Transaction(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>Adds conditions: all must hold.</summary>
    /// <param name="conditions">The conditions.</param>
    public virtual Transaction If(params ReadOnlySpan<Condition> conditions)
    {
        _if.AddRange(conditions);
        return this;
    }

    /// <summary>Adds operations that run, in order, if all conditions hold or there are none.</summary>
    /// <param name="operations">The operations.</param>
    public virtual Transaction Then(params ReadOnlySpan<Operation> operations)
    {
        _then.AddRange(operations);
        return this;
    }

    /// <summary>Adds operations that run, in order, if a condition does not hold.</summary>
    /// <param name="operations">The operations.</param>
    public virtual Transaction Else(params ReadOnlySpan<Operation> operations)
    {
        _else.AddRange(operations);
        return this;
    }

    /// <summary>Sends the transaction to the cluster.</summary>
    /// <param name="options">The durability, the fences and the idempotency key.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// An operation is invalid, such as adding to a string. Nothing was changed.
    /// </exception>
    public virtual Task<TransactionResult> CommitAsync(
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => SendAsync(_dispatcher, _requests, Json(), _then, _else, options, cancellation);

    /// <summary>Runs one addition as a transaction of its own, and returns its result.</summary>
    internal async Task<AddResult> AddAsync(
        Operation<AddResult> operation,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        var result = await Then(operation).CommitAsync(options, cancellation);
        return result.Of(operation) with { Replayed = result.Replayed };
    }

    /// <summary>
    /// Sends an encoded transaction. The two lists of operations are needed only to match them with their results.
    /// </summary>
    internal static async Task<TransactionResult> SendAsync(
        Dispatcher dispatcher,
        Requests requests,
        ReadOnlyMemory<byte> json,
        IReadOnlyList<Operation> then,
        IReadOnlyList<Operation> otherwise,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        options ??= WriteOptions.Default;
        if (options.When != Precondition.None || options is not { TimeToLive: null, Lease: null })
        {
            throw new ArgumentException(
                "The options of a transaction must not set a precondition, a time to live or a lease. Use "
                    + "If for conditions, and set a time to live or a lease on each put.",
                nameof(options)
            );
        }

        var call = requests.Write(
            "txn",
            HttpMethod.Post,
            "/v1/txn",
            json,
            options with
            {
                ContentType = "application/json",
            }
        );
        var response = await dispatcher.SendAsync(call, cancellation);
        // The dispatcher returns these two statuses instead of throwing, because they are normal for single rows. For a
        // transaction they are errors, such as a missing table. A false condition gives 200.
        if (response.Status is HttpStatusCode.NotFound or HttpStatusCode.PreconditionFailed)
        {
            throw new RaftClusterException(response.Failure with { Outcome = Outcome.NotApplied }, endpoint: null);
        }

        var body = Requests.Body(response, ClientJson.Default.TransactionBody, Outcome.Applied);
        // With 202, only the leader has the transaction so far, and it has not been evaluated.
        var isDecided = response.Status is not HttpStatusCode.Accepted;
        // With ThrowOnRefusal, a false condition throws, unless there were Else operations to handle it.
        if (isDecided && !body.Succeeded && body.Results is null or [] && requests.ThrowsOnRejection(options))
        {
            throw new WriteRefusedException("The conditions of the transaction do not hold.", currentRevision: null);
        }

        return new TransactionResult(response.Body, body, body.Succeeded ? then : otherwise)
        {
            Replayed = response.Headers.Replayed,
            Accepted = response.Status is HttpStatusCode.Accepted,
        };
    }

    private byte[] Json()
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            WriteAll("if", _if, static (condition, writer) => condition.Write(writer));
            WriteAll("then", _then, static (operation, writer) => operation.Write(writer));
            WriteAll("else", _else, static (operation, writer) => operation.Write(writer));
            writer.WriteEndObject();

            void WriteAll<T>(string name, List<T> items, Action<T, Utf8JsonWriter> write)
            {
                if (items.Count > 0)
                {
                    writer.WriteStartArray(name);
                    items.ForEach(item => write(item, writer));
                    writer.WriteEndArray();
                }
            }
        }

        return buffer.WrittenSpan.ToArray();
    }
}
