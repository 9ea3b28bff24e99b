using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// Accepts the changes that <c>raftctl import --from-etcd</c> sends. It exists because etcd's own methods can set
/// neither a row's version nor which changes share a revision.
/// </summary>
internal sealed class MigrationService(EtcdProposals proposals)
{
    private static readonly EtcdStatus _badVersion = new(
        StatusCode.InvalidArgument,
        "raftcluster: a version is out of range"
    );

    /// <summary>Writes changes in their order, up to the first revision that is rejected.</summary>
    public async ValueTask<Reply> ImportAsync(EtcdCall call, ImportRequest request)
    {
        if (Check(request, call.Node.Options.EtcdMaxRequest) is { } error)
        {
            return error;
        }

        var transaction = Transaction.Of([
            .. request.Changes.Select(static change => new Operation.Import(
                TableNames.KeyValue,
                change.Key.Memory,
                change.Value.Memory,
                change.Lease,
                change.Version,
                change.BeginsRevision
            )),
        ]);
        var (outcome, rejection) = await proposals.ProposeAsync(EntryCodec.EncodeTransaction(transaction), call);
        if (outcome is Outcome.Transacted done)
        {
            // There is one result for each change that was written, so the client learns where to continue.
            return Reply.Of(new ImportResponse { Written = done.Results.Length });
        }

        return rejection!;
    }

    private static EtcdStatus? Check(ImportRequest request, int maxLength) =>
        request.Changes.Count > Transaction.MaximumOperations
            ? EtcdStatus.TooManyOperations
            : request
                .Changes.Select(change => Check(change, maxLength))
                .FirstOrDefault(static error => error is not null);

    private static EtcdStatus? Check(ImportedChange change, int maxLength) =>
        change switch
        {
            { Key.IsEmpty: true } => EtcdStatus.EmptyKey,
            { Key.Length: > FieldLimits.MaximumLongKeyLength } => EtcdStatus.RequestTooLarge,
            _ when change.Key.Length + change.Value.Length > maxLength => EtcdStatus.RequestTooLarge,
            { Lease: < 0 } => EtcdStatus.LeaseNotFound,
            { Version: < 0 or > Operation.Import.HighestVersion } => _badVersion,
            _ => null,
        };
}
