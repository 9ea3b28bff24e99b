using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Devices;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.Documentation;

/// <summary>The page of limits has the figures of the code.</summary>
public sealed class LimitsPageTests
{
    private static readonly MemoryPlan _small = new(384L << 20);

    private static readonly Dictionary<string, long> _limits = new()
    {
        ["key of a table"] = FieldLimits.MaximumKeyLength,
        ["key of `kv`"] = FieldLimits.MaximumLongKeyLength,
        ["imported row"] = RowLimits.MaxImportedRow,
        ["nesting of JSON"] = StrictJson.MaximumDepth,
        ["length of a number"] = StrictJson.MaxNumberLength,
        ["digits of an `add` or a `sum`"] = DecimalText.MaximumDigits,
        ["URL"] = Dispatcher.MaxUrlLength,
        ["body of a transaction or batch"] = RequestBody.MaxLength,
        ["tables in a transaction"] = Transaction.MaximumRequirements,
        ["operations in a transaction"] = Transaction.MaximumOperations,
        ["writes in a batch"] = BatchWrite.MaximumItems,
        ["rows of a `range` in a transaction"] = Operation.Range.MaximumLimit,
        ["rows scanned by a write"] = TransactionWork.Maximum,
        ["stored rows that a transaction parses"] = ParsedRows.MaxBytes,
        ["`limit` of a list"] = RangeParameters.MaxPageSize,
        ["rows that a `sort` reads without a fitting index"] = SortPlan.MaxRows,
        ["memory of a sorted page"] = SortedPage.MaxBytes,
        ["`where` filters of a list"] = RangeParameters.MaxFilters,
        ["values of an `in`"] = Operands.MaxValues,
        ["`Idempotency-Key`"] = CallerOptions.MaxIdempotencyKeyLength,
        ["members of a cluster"] = ClusterConfiguration.MaximumMembers,
        ["leader changes that a session token survives"] = Timelines.MaxCount,
        ["name of a table"] = FieldLimits.MaximumTableLength,
        ["columns of a table"] = TableDefinition.MaxColumns,
        ["indexes of a table"] = TableIndex.MaxPerTable,
        ["columns of an index"] = TableIndex.MaxColumns,
        ["part of a value that an index sorts by"] = IndexValue.MaxOrderedLength,
        ["`--on` scopes of a token"] = TokenPut.MaxScopes,
        ["callers whose usage a node tracks"] = CallerAccounts.MaxCapacity,
        ["issuers of a cluster"] = IssuerDirectory.MaxIssuers,
        ["definition of an issuer"] = IssuerEndpoint.MaxBodyLength,
        ["rules of an issuer"] = IssuerDefinition.MaxRules,
        ["subjects in `deny`"] = IssuerDefinition.MaxDenied,
        ["subjects in `subjectLimits`"] = IssuerDefinition.MaxLimitedSubjects,
        ["`otherAudiences` of an issuer"] = IssuerDefinition.MaxOtherAudiences,
        ["items in a rule's `on`"] = IssuerRule.MaxTemplates,
        ["keys of an issuer"] = KeySet.MaxKeys,
        ["response from an identity provider"] = KeyFetcher.MaxResponseLength,
        ["length of a JWT"] = Jwt.MaxLength,
        ["`sub` of a JWT"] = JwtCallers.MaxSubjectLength,
        ["scopes of a JWT"] = JwtRights.MaxScopes,
        ["JWTs that a node caches"] = JwtCallers.MaxCached,
        ["roles of an etcd user"] = RoleGrant.MaxPerToken,
        ["sites of a shared table"] = SitesDefinition.MaxSites,
        ["origins of one shared row"] = RaftCluster.StateMachine.Sites.OriginLimit.MaxOrigins,
        ["concurrent versions of a row"] = LeaderlessRows.MaxVersions,
        ["size of those versions together"] = ReplicaRecord.MaxBytes,
        ["columns of a merged row"] = ReplicaRecord.MaxColumns,
        ["replicas `n` of a sharded table"] = PlacedDefinition.MaxReplicas,
        ["partitions of a sharded table"] = StorageKeys.MaxPartitions,
        ["replica disks that have written one row"] = ReplicaRecord.MaxOrigins,
        ["rows on a lease of the HTTP API"] = LeaseRecord.MaximumRows,
        ["rows on a lease of an etcd client"] = LeaseRecord.MaximumRowsOfLarge,
        ["waiters for a lock"] = LockRow.MaximumWaiters,
        ["`owner` of a lock"] = LeaseRecord.MaximumOwnerLength,
        ["`guard` prefixes in one request"] = LockRequests.MaxGuards,
        ["subscriptions of a cluster"] = SubscriptionManager.MaxSubscriptions,
        ["events in a `take` or a webhook request"] = WorkerRequests.MaxEvents,
        ["unfinished events in a subscription's window"] = EventWindow.MaxEvents,
        ["keys that wait for a retry"] = EventWindow.MaxWaitingKeys,
        ["dead letters of a subscription"] = DeadLetters.MaxCount,
        ["size of one owner's dead letters"] = DeadLetters.MaxBytes,
        ["`concurrency` of a webhook"] = PushInput.MaxConcurrency,
        ["rows in an upload"] = UploadInput.MaxRows,
        ["merged rows of one write"] = Operation.Upload.MaxBytesPerWrite,
        ["name of a document"] = DocumentLimits.Name,
        ["one value in a document, such as an image"] = DocumentLimits.Update,
        ["rows of a document"] = DocumentLimits.Rows,
        ["ranges of Yjs clocks in those rows"] = DocumentLimits.Ranges,
        ["presence of an editor"] = DocumentLimits.Presence,
        ["unsent messages to an editor"] = DocumentLimits.Unsent,
        ["operations on all levels of nested transactions"] = EtcdLimits.MaxNestedOperations,
        ["watches of a stream"] = EtcdLimits.MaxWatches,
        ["values, names and brackets in a JSON body"] = _small.JsonTokens,
        ["rows that one transaction puts"] = _small.TransactionRows,
        ["definitions of all tables"] = _small.Definitions,
        ["columns, elements and map entries of a merged row"] = _small.MergedItems,
    };

    [Fact]
    public void Every_limit_equals_its_constant()
    {
        var listed = Page.Read("docs/reference/limits.md").Rows().ToLookup(row => row[0], row => row[1]);

        Assert.All(_limits, limit => Assert.Equal(limit.Value, Parse(Assert.Single(listed[limit.Key]))));
    }

    /// <summary>Reads a figure such as <c>1,024 bytes</c> or <c>1.5 MiB</c>.</summary>
    private static long Parse(string figure)
    {
        var words = figure.Split(' ');
        var unit = words[^1] switch
        {
            "KiB" => 1 << 10,
            "MiB" => 1 << 20,
            _ => 1,
        };
        return (long)(decimal.Parse(words[0], CultureInfo.InvariantCulture) * unit);
    }
}
