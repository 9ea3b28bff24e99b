using System.Globalization;
using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// A stream of the cluster's committed transactions, in order and exactly once. It reconnects to other nodes as needed,
/// without repeating or skipping a transaction. Only an initial snapshot that can't be resumed is sent again, marked by
/// <see cref="ChangeEvent.BeginsSnapshot"/>. The feed ends on cancellation or with an exception, and supports one
/// reader at a time.
/// </summary>
/// <remarks>
/// Enumerating throws <see cref="RaftClusterException"/> with the code <c>compacted</c> if the next revision is no
/// longer in the history, or <c>malformed</c> if a restore or recovery started another history (discard the token and
/// the cursor, and restart from a snapshot). It throws <see cref="ClusterUnavailableException"/> when
/// <see cref="FeedQuery.Patience"/> expires. A feed belongs to the user who created it, and throws
/// <c>unauthenticated</c> after that user's sign-out. To continue, create another with its <see cref="Cursor"/>.
/// </remarks>
public class ChangeFeed : IAsyncEnumerable<ChangeEvent>
{
    /// <summary>A node or proxy may close the connection over a longer URL, instead of rejecting it.</summary>
    private const int MaxResumeLength = 4096;

    private readonly Dispatcher _dispatcher;
    private readonly FeedQuery _query;

    // A session token that covers what was delivered. It identifies the history: the life of the cluster up to a
    // restore or a rollback. A cluster with another history rejects the token, because its revisions hold other
    // changes.
    private string? _history;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected ChangeFeed()
    {
        _dispatcher = null!;
        _query = null!;
    }

    internal ChangeFeed(Dispatcher dispatcher, FeedQuery query)
    {
        _dispatcher = dispatcher.ForWork();
        _query = query;
        _history = query.Cursor?.History ?? dispatcher.SessionToken;
        // From 0 requests a snapshot, and null the changes from now on. Neither names a revision to resume at.
        Next = query.Cursor?.Next ?? (query.From is > 0 ? query.From : null);
    }

    /// <summary>
    /// The revision to resume at: every earlier transaction has been delivered or does not match the query. Save it
    /// after processing an event, and pass it as <see cref="FeedQuery.From"/> to resume. Null before a node's first
    /// message and during the initial snapshot.
    /// </summary>
    public long? Next { get; protected set; }

    /// <summary>
    /// <see cref="Next"/> together with the history that it belongs to. Save this for <see cref="FeedQuery.Cursor"/>: a
    /// restored cluster rejects the cursor, whereas a bare revision would silently skip changes. Null while there is
    /// none.
    /// </summary>
    public FeedCursor? Cursor => Next is { } next && _history is { } history ? new FeedCursor(next, history) : null;

    /// <summary>Enumerates the events from <see cref="Next"/> on.</summary>
    /// <param name="cancellationToken">Stops the enumeration.</param>
    public virtual IAsyncEnumerator<ChangeEvent> GetAsyncEnumerator(CancellationToken cancellationToken = default) =>
        _dispatcher.WorkOwner is null ? ReadAsync(cancellationToken) : ReadUntilSignOutAsync(cancellationToken);

    private async IAsyncEnumerator<ChangeEvent> ReadUntilSignOutAsync(CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _dispatcher.SignedOut);
        await using var events = ReadAsync(either.Token);
        while (true)
        {
            try
            {
                if (!await events.MoveNextAsync())
                {
                    yield break;
                }
            }
            catch (OperationCanceledException) when (either.IsCancellationRequested)
            {
                cancellationToken.ThrowIfCancellationRequested();
                throw CallOwner.SignOutException();
            }

            yield return events.Current;
        }
    }

    private async IAsyncEnumerator<ChangeEvent> ReadAsync(CancellationToken cancellationToken)
    {
        // A feed has two phases. If the query asks for one, a snapshot of all rows comes first, and Next is null until
        // it is complete. Then the transactions follow, and Next is the revision at which to reconnect.
        var outage = new FeedOutage(_dispatcher, _query.Patience);
        // Whether the feed may still switch to a restored cluster's history: no node has served it, and it has not
        // switched before.
        var maySwitchHistory = true;
        // The position of the snapshot's last delivered row, after which the next connection continues.
        string? resume = null;
        // Each iteration connects to one node, and reads its feed until the node closes it or the connection fails.
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var timeout = Timeouts.Of(_query.Patience ?? Timeouts.Endless);
            var reader = await _dispatcher.ChooseReaderAsync(timeout, cancellationToken);
            var endpoint = reader?.Address ?? _dispatcher.Selector.Choose(prefersLeader: false);
            // Once Next is set, the snapshot is complete, and there is nothing of it to resume.
            resume = Next is null ? resume : null;
            var request = new FeedRequest(_dispatcher, endpoint, _query.Target(Next ?? _query.From, resume));
            var (feed, failed) = await request.OpenAsync(_history, cancellationToken);
            if (resume is not null && RejectsResume(failed))
            {
                // Request the snapshot again from its start.
                resume = null;
                continue;
            }

            if (feed is not null)
            {
                using (feed)
                {
                    // Pin the feed to this history, because in another one the same revisions hold different changes.
                    _history = feed.Session ?? _history;
                    maySwitchHistory = false;
                    if (feed.IsTableAbsent && _query.Table is { } table)
                    {
                        (_query.OnAbsentTable ?? _dispatcher.Connection.Telemetry.WarnOfAbsentTable)(table);
                    }

                    // The first rows of this connection begin the snapshot, unless it resumes one.
                    var isFirst = resume is null;
                    while (true)
                    {
                        (var line, failed) = await feed.NextAsync(_query.MaxEventBytes, cancellationToken);
                        if (line is null)
                        {
                            // The connection has ended. If it has failed, "failed" says how.
                            break;
                        }

                        // This comes before the cursor moves, so that the user misses nothing after signing in again.
                        await _dispatcher.ThrowIfSignedOutAsync(cancellationToken);
                        outage.Reset();
                        if (line is FeedLine.Event { Change: var change } && TryAccept(change))
                        {
                            resume = change.IsSnapshot ? PositionAfter(change) : null;
                            yield return change with
                            {
                                BeginsSnapshot = isFirst && change.IsSnapshot,
                            };
                            isFirst = false;
                        }
                        else if (HandleControlLine(line, endpoint))
                        {
                            // The node has closed the feed in an orderly way, so reconnect without a pause.
                            failed = null;
                            break;
                        }
                        else if (ProgressEventOf(line) is { } progress)
                        {
                            yield return progress;
                        }
                    }
                }
            }

            // A restored cluster rejects the old token, and the client then adopts the new one. A feed that has never
            // connected and has no revision to resume at continues with that token. Any other feed treats the rejection
            // as a failure, because its revisions would mean other changes now.
            var wasRestored = _dispatcher.TryResetSession(_history, failed);
            if (wasRestored && Next is null && maySwitchHistory)
            {
                _history = _dispatcher.SessionToken;
                maySwitchHistory = false;
            }
            else if (failed is not null)
            {
                await outage.HandleFailureAsync(endpoint, failed, cancellationToken);
            }
        }
    }

    /// <summary>
    /// The event for a progress line, if the query asks for those; otherwise null. The progress of a node that is
    /// behind the cursor is not delivered.
    /// </summary>
    private ChangeEvent? ProgressEventOf(FeedLine line) =>
        _query.WithProgress && line is FeedLine.Progress { Revision: var reached } && reached + 1 == Next
            ? new ChangeEvent(reached, Term: 0, Index: 0, _dispatcher.Time.GetUtcNow(), [])
            : null;

    /// <summary>The value of <c>resume</c> after an event of the snapshot; null if its last key is too long.</summary>
    private static string? PositionAfter(ChangeEvent rows)
    {
        var last = rows.Changes[^1];
        var position = KeyText.Escape(
            string.Create(CultureInfo.InvariantCulture, $"{rows.Revision}/{last.Table}/{last.Key}")
        );
        return position.Length <= MaxResumeLength ? position : null;
    }

    /// <summary>
    /// Whether the snapshot must restart: its revision is compacted or of another history, or the URL is too long.
    /// </summary>
    private static bool RejectsResume(Attempt? failed) =>
        failed
            is Attempt.Responded
            {
                Status: HttpStatusCode.BadRequest
                    or HttpStatusCode.Gone
                    or HttpStatusCode.RequestUriTooLong
                    or HttpStatusCode.RequestHeaderFieldsTooLarge,
            };

    /// <summary>Whether to deliver an event. Advances the cursor past a delivered transaction.</summary>
    private bool TryAccept(ChangeEvent change)
    {
        if (change.IsSnapshot)
        {
            // Next is set once the snapshot is complete, so any later rows of one would be duplicates.
            return Next is null;
        }

        if (change.Revision < Next)
        {
            return false;
        }

        Next = change.Revision + 1;
        return true;
    }

    /// <summary>Advances the cursor for a progress or closing line, and throws for an error line.</summary>
    /// <returns>Whether this node's feed has ended, so that the next connection should be opened at once.</returns>
    private bool HandleControlLine(FeedLine line, Uri endpoint)
    {
        switch (line)
        {
            case FeedLine.Progress progress:
                Advance(progress.Revision + 1);
                return false;
            // Take the node's token only if it covers all that was delivered. It does not if the node is behind the
            // cursor.
            case FeedLine.Session session when session.Revision + 1 >= (Next ?? 0):
                _history = session.Token;
                return false;
            case FeedLine.Closed closed:
                Advance(closed.Next);
                // A slow reader or an expired token is not the node's fault, so the feed may return to the same node.
                if (closed.Reason is not ("slow" or "unauthenticated"))
                {
                    _dispatcher.Selector.Avoid(endpoint);
                }

                return true;
            case FeedLine.Error error:
                throw new RaftClusterException(error.Problem, endpoint);
            default:
                return false;
        }
    }

    private void Advance(long next)
    {
        // A node that is behind the cursor reports its own revision. Never move backwards. A node reports 0 if it
        // closes the feed during the snapshot.
        if (next > 0 && (Next is null || next > Next))
        {
            Next = next;
        }
    }
}
