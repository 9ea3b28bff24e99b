using System.Buffers;
using System.Globalization;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Http.Feeds;

/// <summary>
/// Writes the events of a change feed into a response's body, as Server-Sent Events, lines or a batch. It counts unsent
/// bytes against a memory budget.
/// </summary>
internal sealed class FeedWriter(PipeWriter body, FeedForm form, string historyMark, ResponseSlice budget)
    : IFeedOutput,
        IBufferWriter<byte>
{
    /// <inheritdoc/>
    public long Written { get; private set; }

    /// <summary>How many bytes were written but not flushed.</summary>
    public long Unsent { get; private set; }

    /// <inheritdoc/>
    public long PendingBytes { get; set; }

    /// <inheritdoc/>
    public bool LacksMemory => budget.LacksMemory;

    /// <summary>How many events were written.</summary>
    public long Events { get; private set; }

    /// <summary>Whether notices are omitted, for readers that pass every line on to a topic or a table.</summary>
    public bool HasChangesOnly { get; init; }

    /// <summary>Starts the stream, and tells a browser to reconnect after a second.</summary>
    public void Begin()
    {
        if (form == FeedForm.Events)
        {
            this.Write("retry: 1000\n\n"u8);
        }

        if (HasChangesOnly)
        {
            // Force a flush of the headers, because no notice will cause one.
            Unsent++;
        }
    }

    /// <inheritdoc/>
    public bool TryReserve(long length) => budget.TryAdd(Unsent + PendingBytes, length);

    /// <summary>Releases the reserved memory that unsent bytes do not use. Called before and after a flush.</summary>
    public void ReleaseMemory() => budget.ShrinkTo(Unsent + PendingBytes);

    /// <summary>Waits for the memory that the last slice lacked, for one progress interval at most.</summary>
    /// <returns>Whether the memory is now available.</returns>
    public ValueTask<bool> WaitForMemoryAsync(ChangeHub hub, CancellationToken cancellation) =>
        budget.WaitAsync(hub.Limits.ProgressInterval, hub.Time, cancellation);

    /// <inheritdoc/>
    public bool Write(RenderedEvent rendered, ChangeFilter filter)
    {
        var matching = rendered.CountWanted(filter);
        if (matching == 0)
        {
            return true;
        }

        if (!TryReserve(rendered.Framed.Length))
        {
            return false;
        }

        var isAll = rendered.IsAll(matching);
        if (isAll && form == FeedForm.Events)
        {
            Events++;
            this.Write(rendered.Framed);
            return true;
        }

        BeginEvent();
        this.Write(form == FeedForm.Events ? rendered.FrameBegin : default);
        if (isAll)
        {
            this.Write(rendered.Data);
        }
        else
        {
            rendered.WriteWanted(this, filter);
        }

        EndEvent();
        return true;
    }

    /// <inheritdoc/>
    public IBufferWriter<byte> BeginEvent(long revision)
    {
        BeginEvent();
        if (form == FeedForm.Events)
        {
            EventFrames.WriteBegin(this, revision, historyMark);
        }

        return this;
    }

    /// <inheritdoc/>
    public void EndEvent() =>
        this.Write(
            form switch
            {
                FeedForm.Events => RenderedEvent.FrameEnd,
                FeedForm.Lines => "\n"u8,
                _ => default,
            }
        );

    /// <summary>Writes a notice with the revision that the feed has reached.</summary>
    /// <param name="revision">The revision.</param>
    /// <param name="resumable">Whether a reconnecting reader may continue after it.</param>
    public void Progress(long revision, bool resumable) =>
        WriteNotice(
            "progress",
            resumable ? revision : null,
            string.Create(CultureInfo.InvariantCulture, $"\"revision\":{revision}")
        );

    /// <summary>Writes the notice that the feed ends, and where a new one should continue.</summary>
    /// <param name="next">The first revision that was not sent; 0 when the rows have to be sent again.</param>
    /// <param name="reason">Why, in a word.</param>
    /// <param name="detail">Why, in a sentence.</param>
    public void Closed(long next, string reason, string detail) =>
        WriteNotice(
            "closed",
            next > 0 ? next - 1 : null,
            string.Create(
                CultureInfo.InvariantCulture,
                $"\"reason\":\"{reason}\",\"detail\":\"{detail}\",\"next\":{next}"
            )
        );

    /// <summary>Writes an error notice.</summary>
    public void Error(Call call, Problem problem, long revision)
    {
        var data = new ArrayBufferWriter<byte>(512);
        using (var json = new Utf8JsonWriter(data, JsonText.Options))
        {
            call.WriteProblem(json, problem, HttpCodes.StatusOf(problem.Code), revision);
        }

        // Only the members, without the braces.
        WriteNotice("error", id: null, Encoding.UTF8.GetString(data.WrittenSpan[1..^1]));
    }

    /// <summary>Ends a batch.</summary>
    /// <param name="next">Where the next one begins.</param>
    public void EndBatch(long next)
    {
        this.Write(Events == 0 ? "{\"events\":["u8 : default);
        this.Write(Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"],\"next\":{next}}}")));
    }

    /// <summary>Flushes what was written.</summary>
    public ValueTask<FlushResult> FlushAsync()
    {
        ReleaseMemory();
        Unsent = 0;
        return body.FlushAsync();
    }

    /// <inheritdoc/>
    public void Advance(int count)
    {
        body.Advance(count);
        Written += count;
        Unsent += count;
    }

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0) => body.GetMemory(sizeHint);

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => body.GetSpan(sizeHint);

    private void BeginEvent()
    {
        if (form == FeedForm.Batch)
        {
            this.Write(Events == 0 ? "{\"events\":["u8 : ","u8);
        }

        Events++;
    }

    /// <summary>
    /// Writes a notice: an event that is not a transaction. Its data repeats its name, because lines have no other
    /// place for that.
    /// </summary>
    private void WriteNotice(string name, long? id, string members)
    {
        if (HasChangesOnly)
        {
            return;
        }

        var text = new StringBuilder();
        if (form == FeedForm.Events)
        {
            text.Append(id is null ? "" : string.Create(CultureInfo.InvariantCulture, $"id: {id}{historyMark}\n"));
            text.Append("event: ").Append(name).Append("\ndata: ");
        }

        text.Append("{\"event\":\"")
            .Append(name)
            .Append("\",")
            .Append(members)
            .Append(form == FeedForm.Events ? "}\n\n" : "}\n");
        this.Write(Encoding.UTF8.GetBytes(text.ToString()));
    }
}
