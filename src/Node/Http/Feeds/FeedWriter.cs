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
/// Writes the events of a change feed into a response's body, as Server-Sent Events, lines or a batch. It reserves
/// memory for each event before it writes it. If that fails, the caller flushes what was written, waits for memory, and
/// tries the event again.
/// </summary>
/// <param name="form">The format. <see cref="FeedForm.Events"/> is Server-Sent Events.</param>
/// <param name="historyMark">
/// Follows the revision in an event's id, and identifies the cluster's history to which the revision belongs.
/// </param>
/// <param name="budget">This response's memory reservation.</param>
internal sealed class FeedWriter(PipeWriter body, FeedForm form, string historyMark, ResponseSlice budget)
    : IFeedOutput,
        IBufferWriter<byte>
{
    // The revision of the last session token that was written into the stream.
    private long _sessionRevision;

    /// <summary>How many bytes were written in total.</summary>
    public long Written { get; private set; }

    /// <summary>How many bytes were written but not flushed.</summary>
    public long Unsent { get; private set; }

    /// <summary>
    /// The bytes that the producer of events has buffered itself, and will write next. It sets this, so that the
    /// reservation covers them too.
    /// </summary>
    public long PendingBytes { get; set; }

    /// <summary>Whether the last <see cref="TryReserve"/> failed.</summary>
    public bool LacksMemory => budget.LacksMemory;

    public long Events { get; private set; }

    /// <summary>Whether notices are omitted, for readers that pass every line on to a topic or a table.</summary>
    public bool HasChangesOnly { get; init; }

    /// <summary>The node whose session tokens the stream announces; null if the reader wants none.</summary>
    public NodeServices? Sessions { get; init; }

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

    /// <summary>
    /// Reserves memory for <paramref name="length"/> further bytes; false if the budget has too little.
    /// </summary>
    public bool TryReserve(long length) => budget.TryAdd(Unsent + PendingBytes, length);

    /// <summary>
    /// Releases the reserved memory that unsent bytes do not use. The caller calls it once a flush has completed.
    /// </summary>
    public void ReleaseMemory() => budget.ShrinkTo(Unsent + PendingBytes);

    /// <summary>
    /// Waits for the memory that <see cref="TryReserve"/> failed to get, but only until the next progress notice is
    /// due.
    /// </summary>
    /// <returns>Whether the memory is now available.</returns>
    public ValueTask<bool> WaitForMemoryAsync(ChangeHub hub, CancellationToken cancellation) =>
        budget.WaitAsync(hub.Limits.ProgressInterval, hub.Time, cancellation);

    /// <summary>Writes the changes of an event that pass a filter. If none passes, it writes nothing.</summary>
    /// <returns>False if there is no memory for the event, so that the caller must try it again.</returns>
    public bool Write(RenderedEvent rendered, ChangeFilter filter)
    {
        var matching = rendered.CountWanted(filter);
        if (matching == 0)
        {
            return true;
        }

        if (!TryReserve(rendered.Whole.Length))
        {
            return false;
        }

        var isAll = rendered.IsAll(matching);
        // The event was rendered as a Server-Sent Event, so such a reader gets its bytes as they are.
        if (isAll && form == FeedForm.Events)
        {
            BeginEvent();
            this.Write(rendered.Whole);
            return true;
        }

        BeginEvent();
        this.Write(form == FeedForm.Events ? rendered.Prefix : default);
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

    /// <summary>
    /// Begins an event whose data the caller writes in pieces to the returned writer. The revision becomes the event's
    /// id; 0 is for an event from which a reader can't resume.
    /// </summary>
    public IBufferWriter<byte> BeginEvent(long revision)
    {
        BeginEvent();
        if (form == FeedForm.Events)
        {
            EventPrefix.Write(this, revision, historyMark);
        }

        return this;
    }

    public void EndEvent() =>
        this.Write(
            form switch
            {
                FeedForm.Events => RenderedEvent.Suffix,
                FeedForm.Lines => "\n"u8,
                _ => default,
            }
        );

    /// <summary>Writes a notice with the revision that the feed has reached.</summary>
    /// <param name="resumable">Whether a reconnecting reader may continue after it.</param>
    /// <param name="hasNoLeader">Whether this node may be cut off, which a reader could not tell from idleness.</param>
    public void Progress(long revision, bool resumable, bool hasNoLeader) =>
        WriteNotice(
            "progress",
            resumable ? revision : null,
            string.Create(CultureInfo.InvariantCulture, $"\"revision\":{revision}")
                + (hasNoLeader ? ",\"noLeader\":true" : "")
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
        // The first event opens the list, so a batch without events must open it here.
        this.Write(Events == 0 ? "{\"events\":["u8 : default);
        this.Write(Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"],\"next\":{next}}}")));
    }

    public ValueTask<FlushResult> FlushAsync()
    {
        ReleaseMemory();
        Unsent = 0;
        return body.FlushAsync();
    }

    public void Advance(int count)
    {
        body.Advance(count);
        Written += count;
        Unsent += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => body.GetMemory(sizeHint);

    public Span<byte> GetSpan(int sizeHint = 0) => body.GetSpan(sizeHint);

    /// <summary>Counts an event. In a batch, it also opens the list or writes the separator.</summary>
    private void BeginEvent()
    {
        AnnounceSession();
        if (form == FeedForm.Batch)
        {
            this.Write(Events == 0 ? "{\"events\":["u8 : ","u8);
        }

        Events++;
    }

    /// <summary>
    /// Writes a session token for this node's newest revision, if the reader wants them. It precedes every event and
    /// notice, so the reader's token always covers its position in the feed. If the cluster is later rolled back and
    /// loses those events, it rejects the token. The older token in the response's header would not reveal that loss.
    /// </summary>
    private void AnnounceSession()
    {
        if (Sessions?.Store.Applied.Revision is { } applied && applied > _sessionRevision)
        {
            _sessionRevision = applied;
            var token = Sessions.Sessions.At(applied);
            WriteNoticeEvent(
                "session",
                id: null,
                string.Create(CultureInfo.InvariantCulture, $"\"revision\":{applied},\"session\":\"{token}\"")
            );
        }
    }

    /// <summary>
    /// Writes a notice: an event that is not a transaction. Its data repeats its name, because lines have no other
    /// place for that. A browser that reconnects resumes after the revision <paramref name="id"/>, if there is one.
    /// </summary>
    private void WriteNotice(string name, long? id, string members)
    {
        AnnounceSession();
        WriteNoticeEvent(name, id, members);
    }

    private void WriteNoticeEvent(string name, long? id, string members)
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
