using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>
/// Handles an upload on the leader: the writes that a device made offline, which are merged into the rows in one
/// revision. A device numbers its uploads, and the cluster remembers the last one. An upload that neither repeats nor
/// follows that one is rejected as "out of step".
/// </summary>
internal sealed class UploadWrite(UploadInput input) : Write
{
    // The caller's quota of stored bytes that Prepare has reserved. It is held until the upload is decided. Prepare may
    // run again, so it first releases what an earlier run reserved.
    private StoredBytes.Reservation? _space;

    public override int? Part => 0;

    /// <summary>The error code that the response has for a rejected write of an upload.</summary>
    public static ProblemCode CodeOf(RejectionKind kind) =>
        kind switch
        {
            RejectionKind.Conflict => ProblemCode.Conflict,
            RejectionKind.Malformed => ProblemCode.Malformed,
            RejectionKind.Forbidden => ProblemCode.Forbidden,
            RejectionKind.TableAbsent => ProblemCode.TableAbsent,
            RejectionKind.TooLarge => ProblemCode.TooLarge,
            RejectionKind.Fenced => ProblemCode.Fenced,
            RejectionKind.NotHome => ProblemCode.NotHome,
            RejectionKind.ConflictOpen => ProblemCode.ConflictOpen,
            _ => throw Expect.Unhandled(kind),
        };

    /// <inheritdoc/>
    /// <remarks><see cref="UploadBinding"/> checks each row, because a forbidden one rejects only its write.</remarks>
    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Write);

    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        using var space = new StoredBytes.Reservation();
        _space = space;
        return await base.DecideAsync(request, key, deadline);
    }

    /// <summary>
    /// Checks the writes against the tables and the caller's rights, and builds the upload's one transaction.
    /// </summary>
    public override Plan Prepare(RequestContext request)
    {
        _space!.Release();
        using var rows = request.ReadRows();
        var transaction = new UploadBinding(request, input, rows, _space).Bind();
        return request.Node.Get<UploadLimit>().Admit(request.Node.Store, input, transaction)
            ? Plan.Propose(EntryCodec.EncodeTransaction(transaction))
            : Plan.Reject(WriteWorkLimits.ParsesTooMuch);
    }

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        if (outcome is not Outcome.Transacted { Results: [OperationResult.Uploaded uploaded] })
        {
            throw Expect.Unhandled(outcome);
        }

        if (input.Sender is { } sender)
        {
            request.Node.Get<UploadLimit>().Forget(sender);
        }

        // A device that got no response sends the same upload again. Such a replay changes nothing, is not counted in
        // the metrics, and gets the revision of the first attempt.
        if (uploaded.State == UploadState.Replayed)
        {
            request.RecordStoredOutcome();
        }

        if (!request.IsReplayed)
        {
            request.Node.Get<UploadCounts>().Count(input.Writes.Length, uploaded);
        }

        return uploaded.State switch
        {
            UploadState.Applied => new Uploaded(outcome.Revision, input.Writes, uploaded.Rejected),
            UploadState.Replayed => new Uploaded(uploaded.FirstRevision, input.Writes, uploaded.Rejected),
            _ => new Result.Rejected(OutOfStep(uploaded) with { Revision = outcome.Revision }),
        };
    }

    private static Problem OutOfStep(OperationResult.Uploaded last) =>
        new(
            ProblemCode.OutOfStep,
            $"the device's last upload here has the number {last.Number}, and this upload is neither a retry of it "
                + "nor the next in sequence: the cluster was restored, or the device's file was copied; nothing "
                + "changed",
            "number"
        )
        {
            // The number 0 means that the cluster has no upload of this device, so there is no hash.
            LastUpload = (last.Number, last.Number == 0 ? null : last.Hash.ToString()),
        };
}
