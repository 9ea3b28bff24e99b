using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Imports a running etcd into this cluster. It raises the cluster's revision above etcd's, copies users, leases and
/// rows, follows etcd's changes, and reports when both are equal. If it misses a change, it starts another pass. The
/// source is etcd, and the target is this cluster.
/// </summary>
/// <remarks>
/// <see cref="EtcdTransfer"/> copies the rows and replays the changes that an <see cref="EtcdWatch"/> delivers. This
/// class decides what runs when. The operator stops etcd's clients, presses Ctrl-C, and waits for the last report.
/// </remarks>
internal sealed class EtcdImport
{
    /// <summary>
    /// The target's revision is raised to a multiple of this, one to two steps ahead of etcd's. So etcd can keep
    /// running for a long time, and rerunning the import raises nothing.
    /// </summary>
    private const long RevisionStep = 1_000_000;

    /// <summary>After this many row count mismatches, another client must be writing to the target.</summary>
    private const int MaxCountMismatches = 3;

    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _reportInterval = TimeSpan.FromSeconds(1);

    private readonly CommandContext _context;
    private readonly RaftClusterClient _client;
    private readonly EtcdNodes _source;
    private readonly EtcdNodes _target;
    private readonly EtcdPlan _plan;
    private readonly EtcdLeases _leases;
    private readonly EtcdUsers? _users;
    private readonly EtcdWriter _writer;
    private readonly EtcdTransfer _transfer;
    private readonly ProgressLine _progress;

    // The keys of the rows that the target has rejected in this pass, and that are skipped.
    private readonly HashSet<ByteString> _rejected = [];
    private readonly TimeProvider _time;
    private readonly TimeSpan _timeLimit;
    private long _rowsInSource;
    private long _raisedRevision;
    private int _countMismatches;

    // The timestamp of the last JSON report (0 for none), and the etcd revision of the last one that said "equal".
    private long _reportedAt;
    private long _reportedRevision;
    private bool _wasEqual;
    private volatile bool _isFollowing;

    internal EtcdImport(
        CommandContext context,
        RaftClusterClient client,
        EtcdNodes source,
        EtcdNodes target,
        EtcdPlan plan,
        TimeSpan timeLimit
    )
    {
        _context = context;
        _client = client;
        _source = source;
        _target = target;
        _plan = plan;
        _timeLimit = timeLimit;
        _time = context.Terminal.Time;
        _leases = new EtcdLeases(source, target, _time);
        _writer = new EtcdWriter(target, _leases, Reject, context.Steps);
        _transfer = new EtcdTransfer(plan, source, target, _leases, _writer);
        _progress = new ProgressLine(context.Terminal);

        // Roles grant rights on etcd's keys, so users and roles are copied only if all keys are, under the same names.
        _users = plan is { Prefix: "", To: null }
            ? new EtcdUsers(source, target, context.Terminal.Error.WriteLine)
            : null;
    }

    /// <summary>
    /// Runs the import until it is interrupted or, with <c>--until-equal</c>, until both clusters are equal.
    /// </summary>
    internal async Task<int> RunAsync()
    {
        // Hurry is cancelled by a second Ctrl-C, which always aborts.
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_context.Terminal.Hurry);
        // During the initial copy, an interrupt aborts. Afterwards it means: finish once both are equal.
        await using var interruption = _context.Cancellation.Register(() =>
        {
            if (!_isFollowing)
            {
                stop.Cancel();
            }
        });
        using var renewalStop = CancellationTokenSource.CreateLinkedTokenSource(stop.Token);
        var renewing = Task.CompletedTask;
        try
        {
            var inSource = await _transfer.ReadSourceHeaderAsync(stop.Token);
            var inTarget = await _transfer.ReadTargetHeaderAsync(stop.Token);
            if (inSource.ClusterId == inTarget.ClusterId)
            {
                throw new EtcdException(
                    ExitCodes.Usage,
                    "same-cluster",
                    "--from-etcd points to the target cluster itself: specify the etcd cluster to copy from"
                );
            }

            await RaiseAsync(inSource.Revision, stop.Token);
            if (_users is not null)
            {
                await _users.CopyAsync(stop.Token);
            }

            renewing = _leases.RenewLoopAsync(renewalStop.Token);
            return await RunPassesAsync(stop.Token);
        }
        catch (Exception failed) when (stop.IsCancellationRequested && failed is not EtcdException)
        {
            throw new OperationCanceledException("interrupted", failed);
        }
        catch (Grpc.Core.RpcException failed)
        {
            throw EtcdException.Of(EtcdNodes.NameOf(failed), failed);
        }
        finally
        {
            _progress.End();
            await renewalStop.CancelAsync();
            await renewing;
        }
    }

    /// <summary>
    /// Raises the target's revision above etcd's, so that a client that resumes from an etcd revision learns that it
    /// missed changes.
    /// </summary>
    private async Task RaiseAsync(long revision, CancellationToken stop)
    {
        _raisedRevision = ((revision / RevisionStep) + 2) * RevisionStep;
        _ = await _client.RaiseRevisionAsync(_raisedRevision, stop);
    }

    /// <summary>Runs passes until one ends without having missed a change.</summary>
    private async Task<int> RunPassesAsync(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                return await RunPassAsync(stop);
            }
            catch (ResyncRequiredException missed)
            {
                _progress.End();
                await _context.Terminal.Error.WriteLineAsync(
                    $"All rows are compared again: {missed.Message}.",
                    CancellationToken.None
                );
            }
        }
    }

    // One pass: start a watch at etcd's current revision, copy all leases and rows, then replay what the watch has
    // seen.
    private async Task<int> RunPassAsync(CancellationToken stop)
    {
        var startedAt = _time.GetTimestamp();
        var lostLeasesAtStart = _leases.Lost;
        var revision = (await _transfer.ReadSourceHeaderAsync(stop)).Revision;
        _transfer.StartAt(revision);
        _rejected.Clear();
        _rowsInSource = (await _transfer.CountSourceAsync(stop)).Count;
        await using var watch = new EtcdWatch(_source, revision + 1, _timeLimit, _time, stop);
        await _leases.CopyAsync(stop);
        await _transfer.CompareAsync(ShowCopying, stop);
        _isFollowing = true;
        return await FollowAsync(watch, startedAt, lostLeasesAtStart, stop);
    }

    // Replays etcd's changes in a loop, and reports when the target has caught up. Ends once the user has asked to stop
    // and both are equal.
    private async Task<int> FollowAsync(EtcdWatch watch, long startedAt, long lostLeasesAtStart, CancellationToken stop)
    {
        var stopRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var interruption = _context.Cancellation.Register(stopRequested.SetResult);
        var haveCountsMatched = false;

        // Both timestamps are 0 until their event has happened.
        var stopRequestedAt = 0L;
        var leasesCopiedAt = 0L;
        while (true)
        {
            // Whether the import ends as soon as both are equal.
            var isLast = stopRequested.Task.IsCompleted || _plan.EndsWhenEqual;
            if (stopRequestedAt == 0 && stopRequested.Task.IsCompleted)
            {
                stopRequestedAt = _time.GetTimestamp();
            }

            var revision = (await _transfer.ReadSourceHeaderAsync(stop)).Revision;
            if (isLast || leasesCopiedAt == 0 || _time.GetElapsedTime(leasesCopiedAt) >= _reportInterval)
            {
                await _leases.CopyAsync(stop);
                leasesCopiedAt = _time.GetTimestamp();
            }

            await ReplayBufferedAsync(watch, stop);
            ThrowIfOutOfSync(startedAt, lostLeasesAtStart);
            await KeepRevisionAheadAsync(revision, stop);

            // Equal means: all changes are replayed, no write is in doubt, and the row counts have matched once.
            var hasCaughtUp = _transfer.Reached >= revision && !_target.HasWriteInDoubt;
            if (hasCaughtUp && (haveCountsMatched || await CompareCountsAsync(stop)))
            {
                haveCountsMatched = true;
                if (isLast)
                {
                    return await FinishAsync(stop);
                }

                await ReportEqualAsync(isLast: false);
            }
            else if (stopRequestedAt > 0 && _time.GetElapsedTime(stopRequestedAt) >= _timeLimit)
            {
                throw NotEqual(revision);
            }

            var state = _transfer.Reached >= revision ? "equal" : "behind";
            _progress.Show(_ => $"{state, -7} revision {revision:N0} of etcd, {_leases.Count:N0} leases");

            // After a request to stop, its task is complete, and waiting for it would make this loop spin.
            await WaitForChangesAsync(watch, stopRequestedAt > 0 ? null : stopRequested.Task, stop);
        }
    }

    /// <summary>
    /// Replays until the watch has no more changes. <c>Reached</c> is then the etcd revision up to which all is copied.
    /// </summary>
    private async Task ReplayBufferedAsync(EtcdWatch watch, CancellationToken stop)
    {
        while (await _transfer.ReplayChangesAsync(watch, stop)) { }
    }

    /// <summary>Raises the target's revision again when etcd's comes within half a step of it.</summary>
    private Task KeepRevisionAheadAsync(long etcdRevision, CancellationToken stop) =>
        etcdRevision > _raisedRevision - (RevisionStep / 2) ? RaiseAsync(etcdRevision, stop) : Task.CompletedTask;

    /// <summary>Ends the import when both are equal, and returns the exit code.</summary>
    private async Task<int> FinishAsync(CancellationToken stop)
    {
        // Give the leases' clients a full TTL to switch over.
        await _leases.RenewAsync(renewAll: true, stop);
        await ReportEqualAsync(isLast: true);
        return _rejected.Count > 0 ? ExitCodes.Rejected : ExitCodes.Ok;
    }

    private EtcdException NotEqual(long etcdRevision) =>
        new(
            ExitCodes.Interrupted,
            "not-equal",
            string.Create(
                CultureInfo.InvariantCulture,
                $"etcd is {etcdRevision - _transfer.Reached} revisions ahead, so the copy is incomplete"
            ),
            "Programs that still write to etcd must stop first. Run the command again to resume."
        );

    /// <summary>
    /// Waits for new changes, for a request to stop, or at most one period. If the watch has ended, throws its failure.
    /// </summary>
    private async Task WaitForChangesAsync(EtcdWatch watch, Task? stopRequest, CancellationToken stop)
    {
        var pause = Task.Delay(_period, _time, stop);
        _ = await Task.WhenAny(watch.Responses.WaitToReadAsync(stop).AsTask(), pause, stopRequest ?? pause);
        if (watch.Responses.Completion.IsCompleted)
        {
            await watch.Responses.Completion;
        }
    }

    /// <summary>Ends the pass if the target's rows may differ from what the import has written.</summary>
    private void ThrowIfOutOfSync(long startedAt, long lostLeasesAtStart)
    {
        if (_leases.Lost != lostLeasesAtStart)
        {
            throw new ResyncRequiredException(
                "a lease ended in this cluster while its client still keeps it alive in etcd"
            );
        }

        // A write with an unknown outcome may have been applied late, over a newer one. Compare again, but only once it
        // can no longer be applied.
        if (_target.LastWriteInDoubtAt > startedAt && !_target.HasWriteInDoubt)
        {
            throw new ResyncRequiredException("the outcome of a write was unknown for a while");
        }
    }

    /// <returns>
    /// True if both clusters have the same number of rows; false if etcd has compacted the revision to count at. A
    /// mismatch throws.
    /// </returns>
    private async Task<bool> CompareCountsAsync(CancellationToken stop)
    {
        if (await _transfer.CountAsync(_rejected.Count, stop) is not var (inSource, inTarget))
        {
            return false;
        }

        if (inSource == inTarget)
        {
            return true;
        }

        var why = string.Create(
            CultureInfo.InvariantCulture,
            $"there are {inTarget} rows in this cluster, and {inSource} in etcd"
        );
        throw ++_countMismatches < MaxCountMismatches
            ? new ResyncRequiredException(why)
            : new EtcdException(
                ExitCodes.Rejected,
                "others-write",
                $"{why}: is another client already writing to this cluster?"
            );
    }

    private void Reject(ByteString key, string why)
    {
        if (!_plan.SkipsRejected)
        {
            throw new EtcdException(
                ExitCodes.Rejected,
                "refused",
                $"the row '{RowText.Escaped(key.ToStringUtf8())}' can't be written: {why}",
                "Add --skip-refused to report such rows and continue without them."
            );
        }

        if (_rejected.Add(key))
        {
            _context.Terminal.Error.WriteLine($"The row '{RowText.Escaped(key.ToStringUtf8())}' is left out: {why}");
        }
    }

    private void ShowCopying(long rows)
    {
        _progress.Show(seconds => $"{rows:N0} of {_rowsInSource:N0} rows, {rows / seconds:N0}/s");
        if (_context.Json && IsReportDue())
        {
            WriteJson(new EtcdLine("copying", Revision: null, rows, _leases.Count, _rowsInSource));
        }
    }

    private async Task ReportEqualAsync(bool isLast)
    {
        var isFirst = !_wasEqual;
        _wasEqual = true;
        if (_context.Json)
        {
            // Always print the last line. Print the others only if they have news, and at most once a second.
            if (isLast || ((isFirst || _transfer.Reached != _reportedRevision) && IsReportDue()))
            {
                _reportedRevision = _transfer.Reached;
                WriteJson(
                    new EtcdLine(
                        "equal",
                        _transfer.Reached,
                        Rows: null,
                        _leases.Count,
                        Refused: _rejected.Count > 0 ? _rejected.Count : null,
                        Ended: isLast ? true : null
                    )
                );
            }

            return;
        }

        // A person is told only twice: when both are first equal, and at the end.
        if (!isFirst && !isLast)
        {
            return;
        }

        _progress.End();
        var others = _transfer.KeptExtraRows > 0 ? $"; {_transfer.KeptExtraRows} other rows stay" : "";
        var rejected = _rejected.Count > 0 ? $"; {_rejected.Count} rows were refused" : "";
        await _context.Terminal.Out.WriteLineAsync(
            string.Create(
                CultureInfo.InvariantCulture,
                $"Equal at revision {_transfer.Reached} of etcd, with {_leases.Count} leases{others}{rejected}."
            )
        );
        await _context.Terminal.Out.FlushAsync();
        await _context.Terminal.Error.WriteLineAsync(
            isLast
                ? "If no client writes to etcd any more, give its clients the new address now."
                : "Later changes are copied, too. To switch: stop the programs that write to etcd, "
                    + "press Ctrl-C here, and wait until this says 'Equal' again."
        );
    }

    private bool IsReportDue()
    {
        if (_reportedAt != 0 && _time.GetElapsedTime(_reportedAt) < _reportInterval)
        {
            return false;
        }

        _reportedAt = _time.GetTimestamp();
        return true;
    }

    private void WriteJson(EtcdLine line)
    {
        _context.Terminal.Out.WriteLine(JsonSerializer.Serialize(line, CliJson.Default.EtcdLine));
        _context.Terminal.Out.Flush();
    }
}
