using Microsoft.Extensions.Configuration;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Configuration;

/// <summary>
/// A configuration provider that lists the rows below a prefix, and then follows their changes from that listing's
/// revision.
/// </summary>
/// <remarks>
/// <see cref="Load"/> reads the rows once, and starts a task that applies each later change and reloads the
/// configuration. A running application keeps its last good values through any failure, which is only reported.
/// <para>
/// Only the start can fail. Unless the source is <c>Optional</c>, it fails if the cluster is unavailable and no values
/// are known, or if a row is unreadable and has no last good values. With <c>RequireRows</c>, it also fails if there
/// are no rows.
/// </para>
/// </remarks>
internal sealed class RaftClusterConfigurationProvider : ConfigurationProvider, IDisposable
{
    // The pause after a failure, before the rows are listed again.
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);

    private readonly RaftClusterConfigurationSource _source;
    private readonly RaftClusterClient _client;

    // A file with the last good values, for a start while the cluster is unavailable; null for none.
    private readonly LocalCopy? _copy;
    private readonly Lock _gate = new();

    // Cancels the latest load, and its task that follows the changes.
    private CancellationTokenSource _following = new();

    // The last known rows, from the cluster or the file; null before there are any.
    private ConfigurationRows? _rows;

    // The conflicts that were already reported: settings to which two rows give different values.
    private HashSet<string> _clashes = [];

    // Whether the first load has ended. Only before that may a missing or unreadable row fail the application.
    private volatile bool _hasStarted;

    internal RaftClusterConfigurationProvider(RaftClusterConfigurationSource source)
    {
        _source = source;
        _client = new RaftClusterClient(source.Settings.ToOptions());
        _copy = LocalCopy.Of(source, Report);
    }

    public override void Load()
    {
        CancellationToken stopped;
        lock (_gate)
        {
            // A reload stops the task that an earlier load started.
            _following.Cancel();
            _following = new CancellationTokenSource();
            stopped = _following.Token;
            _rows ??= _copy?.Read();
        }

        // Run on the thread pool, because blocking here could otherwise deadlock the caller's synchronization context.
        var next = Task.Run(() => StartAsync(stopped), CancellationToken.None).GetAwaiter().GetResult();
        _hasStarted = true;
        if (_source.ReloadOnChange)
        {
            _ = Task.Run(() => FollowAsync(next, stopped), CancellationToken.None);
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _following.Cancel();
        }

        _client.Dispose();
    }

    public override string ToString() => $"RaftCluster '{_source.Prefix}'";

    /// <summary>
    /// Loads the rows. If the cluster is unavailable, it uses the last known ones, or none if the source is optional.
    /// </summary>
    /// <returns>The first revision that was not read; null if the cluster is unavailable.</returns>
    private async Task<long?> StartAsync(CancellationToken stopped)
    {
        try
        {
            var (rows, next) = await ListAsync(stopped);
            CheckNotEmpty(rows);
            _ = SetRows(rows, stopped);
            return next;
        }
        catch (RaftClusterException unavailable) when (IsOutage(unavailable) && (AreUsable(_rows) || _source.Optional))
        {
            var values = _rows is null ? "no values" : "the last known values";
            Report(
                new IOException(
                    $"The configuration prefix '{_source.Prefix}' has {values} until the "
                        + $"cluster responds. {unavailable.Message}",
                    unavailable
                )
            );
            Data = (_rows ?? ConfigurationRows.None).Flatten(_source.MergeArrays);
            return null;
        }
        catch (OperationCanceledException) when (stopped.IsCancellationRequested)
        {
            // A later load has taken over.
            return null;
        }
    }

    private static bool IsOutage(RaftClusterException failed) =>
        failed is ClusterUnavailableException || failed.Retryable;

    // Whether the application can run with these rows. Having none is a failure only at startup with RequireRows.
    private bool AreUsable(ConfigurationRows? rows) =>
        rows is not null && (_hasStarted || !_source.RequireRows || !rows.Rows.IsEmpty);

    private void CheckNotEmpty(ConfigurationRows rows)
    {
        var empty = $"The configuration prefix '{_source.Prefix}' has no rows, so it provides no settings.";
        if (!AreUsable(rows))
        {
            throw new InvalidDataException(empty);
        }

        if (rows.Rows.IsEmpty && !_source.Optional && !_hasStarted)
        {
            Report(new InvalidDataException($"{empty} Set Optional if that is intended, or RequireRows to fail."));
        }
    }

    // Applies the changes from the revision "next" on. While that is null, as after any failure, it first lists all
    // rows again.
    private async Task FollowAsync(long? next, CancellationToken stopped)
    {
        // The message of the last reported error, until a change arrives.
        string? reported = null;
        for (; !stopped.IsCancellationRequested; next = null)
        {
            try
            {
                if (next is null)
                {
                    // The feed may have failed because the history was compacted, or replaced by a restore. The
                    // client's session would then refer to the old history, so it is dropped.
                    _client.SessionToken = null;
                    (var rows, next) = await ListAsync(stopped);
                    Publish(rows, stopped);
                }

                var query = new FeedQuery
                {
                    From = next,
                    Table = "kv",
                    Prefix = _source.Prefix,
                };
                await foreach (var change in _client.Follow(query).WithCancellation(stopped))
                {
                    reported = null;
                    Publish(Apply(change), stopped);
                }
            }
            catch (Exception failed)
            {
                // Report each error once, unless the next listing will resolve it.
                var resolvesItself =
                    failed is ClusterUnavailableException or RaftClusterException { Code: "compacted" };
                if (!stopped.IsCancellationRequested && !resolvesItself && failed.Message != reported)
                {
                    Report(
                        new IOException(
                            $"The configuration prefix '{_source.Prefix}' can't be refreshed, "
                                + $"and keeps its values. {failed.Message}",
                            failed
                        )
                    );
                    reported = failed.Message;
                }

                await Task.Delay(_pause, stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Lists all rows, and returns them with the first revision that they do not include.</summary>
    private async Task<(ConfigurationRows Rows, long Next)> ListAsync(CancellationToken stopped)
    {
        var before = _rows ?? ConfigurationRows.None;
        var rows = ConfigurationRows.None;
        var options = new ReadOptions { Consistency = Consistency.Linearizable };
        RangePage? page = null;
        do
        {
            page = await _client.ListPageAsync(RangeQuery.ForPrefix(_source.Prefix), page?.Next, options, stopped);
            foreach (var row in page.Rows)
            {
                rows = WithRow(rows, before, row.Key, new RowValue(row.Value, row.ContentType));
            }
        } while (page.Next is not null);

        return (rows, page.Revision + 1);
    }

    /// <summary>The rows after a transaction. A change without a value afterwards is a delete.</summary>
    private ConfigurationRows Apply(ChangeEvent transaction) =>
        transaction.Changes.Aggregate(
            _rows ?? ConfigurationRows.None,
            (rows, change) =>
                change.After is { } value ? WithRow(rows, rows, change.Key, value) : rows.Without(change.Key)
        );

    // Returns the rows with this one added. If its value can't be parsed, it keeps the value that it has in "before".
    private ConfigurationRows WithRow(ConfigurationRows rows, ConfigurationRows before, string key, RowValue value)
    {
        // The key may only share the prefix, as config/apple does with config/app.
        if (RowReader.PathOf(_source.Prefix, key) is not { } path)
        {
            return rows;
        }

        // An empty row whose key ends in a slash is only a folder, as in Consul's exports.
        if (RowReader.IsFolder(key, value))
        {
            return rows.Without(key);
        }

        var good = before.Rows.GetValueOrDefault(key);
        try
        {
            var isText = path.Length > 0 && _source.TextSettings.Contains(path);
            var wasDocument = good?.Keys.Any(known => known.Length > path.Length) == true;
            return rows.With(key, RowReader.Read(path, value, isText, wasDocument));
        }
        catch (FormatException unreadable) when (good is not null)
        {
            Report(
                new FormatException($"The row '{key}' keeps its last good values. {unreadable.Message}", unreadable)
            );
            return rows.With(key, good);
        }
        catch (FormatException unreadable)
        {
            var missing = new FormatException($"The row '{key}' can't be read. {unreadable.Message}", unreadable);
            if (!_hasStarted && !_source.Optional)
            {
                throw missing;
            }

            Report(missing);
            return rows;
        }
    }

    private void Publish(ConfigurationRows rows, CancellationToken stopped)
    {
        try
        {
            if (SetRows(rows, stopped))
            {
                OnReload();
            }
        }
        catch (AggregateException listeners)
        {
            // Options that reject a new value throw here. The next change may fix it.
            Report(listeners);
        }
    }

    /// <returns>Whether any value has changed.</returns>
    private bool SetRows(ConfigurationRows rows, CancellationToken stopped)
    {
        lock (_gate)
        {
            // A later load has taken over, and its rows must not be overwritten.
            if (stopped.IsCancellationRequested)
            {
                return false;
            }

            // The rows are immutable, so the same object means that nothing has changed.
            if (!ReferenceEquals(rows, _rows))
            {
                _copy?.Write(rows);
                ReportNewClashes(rows);
            }

            var oldValues = Data;
            var newValues = rows.Flatten(_source.MergeArrays);
            _rows = rows;
            Data = newValues;
            return oldValues.Count != newValues.Count || !newValues.All(oldValues.Contains);
        }
    }

    private void ReportNewClashes(ConfigurationRows rows)
    {
        var reported = _clashes;
        _clashes = [.. rows.Clashes()];
        foreach (var clash in _clashes.Except(reported))
        {
            Report(new InvalidDataException(clash));
        }
    }

    private void Report(Exception error)
    {
        try
        {
            _source.OnError(error);
        }
        catch (Exception failed)
        {
            Console.Error.WriteLine($"RaftCluster: OnError failed: {failed.Message}");
        }
    }
}
