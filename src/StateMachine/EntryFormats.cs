namespace RaftCluster.StateMachine;

/// <summary>
/// The format of log entries in which each feature first appears. The cluster's state version is the newest format that
/// all members are known to read. A node must not use a feature until the state version has reached its format, because
/// older members could not apply it. <see cref="Writable"/> makes that comparison. The readers of a format are the
/// releases that can apply it.
/// </summary>
public static class EntryFormats
{
    /// <summary>The lowest state version at which a cluster takes writes: the newest one of the last release.</summary>
    public const byte Floor = 10;

    /// <summary>The oldest format that has transactions of several operations. Every release reads it.</summary>
    public const byte OfTransactions = 2;

    /// <summary>
    /// The oldest format that has conditions on a value as a decimal number (<see cref="ConditionSubject.Amount"/>).
    /// </summary>
    public const byte OfAmounts = 3;

    /// <summary>
    /// The oldest format that has nested transactions (<see cref="Operation.Choose"/>), puts that keep the value or the
    /// lease (<see cref="Operation.Rewrite"/>), and conditions on ranges.
    /// </summary>
    public const byte OfChoices = 4;

    /// <summary>The oldest format that removes a range of any size at a fixed cost (<see cref="Clearing"/>).</summary>
    public const byte OfClearings = 4;

    /// <summary>The oldest format that has <see cref="Operation.DeleteRange.LargeParts"/>.</summary>
    public const byte OfLargeParts = 9;

    /// <summary>The oldest format whose readers replay the journal of access changes after a crash.</summary>
    public const byte OfAccessJournal = 9;

    /// <summary>The oldest format that has <see cref="Operation.Patch.HasPaths"/>.</summary>
    public const byte OfPathPatches = 9;

    /// <summary>The oldest format that has <see cref="FailureKind.PathMismatch"/>.</summary>
    public const byte OfNamedMismatches = 10;

    /// <summary>The oldest format whose readers know <see cref="SystemTables.Dropped"/>.</summary>
    public const byte OfDroppedNames = 9;

    /// <summary>The oldest format whose readers know the recorded changes of a shared table's definition.</summary>
    public const byte OfUnitedDefinitions = 10;

    /// <summary>The oldest format whose readers know that a table may have no leader.</summary>
    public const byte OfLeaderless = 4;

    /// <summary>The oldest format whose readers know tables that are shared with other sites.</summary>
    public const byte OfSharedTables = 4;

    /// <summary>The oldest format in which a compaction can raise the revision.</summary>
    public const byte OfRaisedRevisions = 4;

    /// <summary>The oldest format whose readers know that the change log may skip revisions.</summary>
    public const byte OfSkippedRevisions = 7;

    /// <summary>The oldest format whose readers apply the offset of ids (<see cref="Notes.IdOffsetOf"/>).</summary>
    public const byte OfIdOffset = 6;

    /// <summary>
    /// The oldest format in which generated keys get that offset too (<see cref="Notes.EncodeOffsetKeys"/>).
    /// </summary>
    public const byte OfOffsetKeys = 7;

    /// <summary>The oldest format whose entries begin <see cref="Timelines"/>.</summary>
    public const byte OfTimelines = 7;

    /// <summary>The oldest format that has secondary indexes.</summary>
    public const byte OfIndexes = 7;

    /// <summary>The oldest format that has <see cref="Operation.FillIndex"/>.</summary>
    public const byte OfSortedBuilds = 8;

    /// <summary>The oldest format in which a clear of a table's last rows clears its indexes too.</summary>
    public const byte OfEmptiedIndexes = 8;

    /// <summary>The oldest format that has the leases of etcd's API, whose ids a client may choose.</summary>
    public const byte OfChosenLeases = 4;

    /// <summary>The oldest format in which a range that a transaction reads may have no limit.</summary>
    public const byte OfUnlimitedRanges = 4;

    /// <summary>The oldest format whose readers know <c>"all"</c> as a table's <c>w</c> or <c>r</c>.</summary>
    public const byte OfAllReplicas = 5;

    /// <summary>
    /// The oldest format whose readers know that the versions of a shared row expire, and which versions won over a
    /// lost one.
    /// </summary>
    public const byte OfSharedExpiry = 5;

    /// <summary>
    /// The oldest format that removes the rows of a large lease in steps (<see cref="Operation.TrimLease"/>).
    /// </summary>
    public const byte OfTrimmedLeases = 5;

    /// <summary>
    /// The oldest format whose readers know that a site may block the writes to the shared rows that only it may write
    /// (whose home it is).
    /// </summary>
    public const byte OfBlockedHomes = 5;

    /// <summary>
    /// The oldest format whose readers find the tables that were copied from a site in a separate row.
    /// </summary>
    public const byte OfCopiesApart = 5;

    /// <summary>
    /// The oldest format whose readers stamp a site's writes with its spare origin: a second id that the site uses
    /// while it may have lost some of its earlier writes.
    /// </summary>
    public const byte OfSpareOrigin = 6;

    /// <summary>
    /// The oldest format whose readers shorten the version vectors of shared rows: they move (fold) the ids under which
    /// a site no longer writes to one vector for the whole table.
    /// </summary>
    public const byte OfFoldedOrigins = 7;

    /// <summary>The oldest format whose readers reject the writes of a site that has failed over to another.</summary>
    public const byte OfFailovers = 8;

    /// <summary>The oldest format in which a site stores how well it can serve, for the other sites.</summary>
    public const byte OfStandings = 10;

    /// <summary>The oldest format in which a site notes when it took a standby's home.</summary>
    public const byte OfTakenTurns = 10;

    /// <summary>The oldest format that has <see cref="Operation.DeleteRange.EarlierRows"/>.</summary>
    public const byte OfFinishedRanges = 10;

    /// <summary>
    /// The oldest format in which a drop skips its rows' leases, which the leader ends afterwards, and in which the end
    /// of a lease may leave its rows in place.
    /// </summary>
    public const byte OfLazyDrops = 10;

    /// <summary>The oldest format whose readers heed a standby's failovers that a later one has replaced.</summary>
    public const byte OfReplacedFailovers = 10;

    /// <summary>The oldest format that has <see cref="SiteAttempt"/>, and the outcomes of other sites.</summary>
    public const byte OfReceipts = 9;

    /// <summary>The oldest format that recognizes a marked retry from another site without a failover.</summary>
    public const byte OfMarkedRetries = 10;

    /// <summary>
    /// The oldest format whose readers keep the expired values of shared rows until all sites have them, and forget the
    /// tombstones of merged rows.
    /// </summary>
    public const byte OfLateErasure = 10;

    /// <summary>The oldest format whose readers know that a shared row's version may be on a client's lease.</summary>
    public const byte OfHeldVersions = 6;

    /// <summary>
    /// The oldest format in which a patch limits the items of a merged row (<see cref="Operation.Patch.MaxItems"/>).
    /// </summary>
    public const byte OfBoundedPatches = 6;

    /// <summary>The oldest format whose readers know the roles and the passwords of tokens.</summary>
    public const byte OfRoles = 5;

    /// <summary>The oldest format whose readers know that a token may have an end date.</summary>
    public const byte OfTokenExpiry = 5;

    /// <summary>The oldest format whose readers know a token's <c>limits</c> and <c>without</c>.</summary>
    public const byte OfCallerLimits = 6;

    /// <summary>The oldest format whose readers accept <c>:</c> and <c>@</c> in the names of tokens.</summary>
    public const byte OfTokenNames = 6;

    /// <summary>The oldest format whose readers know <see cref="SystemTables.Issuers"/>.</summary>
    public const byte OfIssuers = 6;

    /// <summary>
    /// The oldest format whose readers know an issuer's further audiences, token type and limits by subject, and a
    /// rule's words, encoded claims, leases and limits.
    /// </summary>
    public const byte OfIssuerOptions = 7;

    /// <summary>The oldest format whose readers know a lease that records the token that created it.</summary>
    public const byte OfLeaseCreators = 6;

    /// <summary>The oldest format whose readers know the priorities of members.</summary>
    public const byte OfPriorities = 7;

    /// <summary>The oldest format whose readers know which members are read replicas, and their zones.</summary>
    public const byte OfReadReplicas = 8;

    /// <summary>The oldest format whose readers know that an operator has stated a learner's promotion.</summary>
    public const byte OfAssignedPromotions = 9;

    /// <summary>The oldest format whose readers know that a voter is being replaced.</summary>
    public const byte OfOutgoingVoters = 9;

    /// <summary>The oldest format whose readers know tokens with the role <c>replica</c>.</summary>
    public const byte OfReplicaTokens = 9;

    /// <summary>The oldest format whose readers know whether a token was granted the role <c>monitor</c>.</summary>
    public const byte OfImplicitRoles = 9;

    /// <summary>The oldest format whose readers keep the weight that a member had before its removal began.</summary>
    public const byte OfFormerWeights = 9;

    /// <summary>The oldest format in which a failover moves guards, and a site records its revocations.</summary>
    public const byte OfHandovers = 9;

    /// <summary>The oldest format in which a leader raises the ids (<see cref="Notes.EncodeRaiseIds"/>).</summary>
    public const byte OfRaisedIds = 9;

    /// <summary>The oldest format that marks forwarded transactions (<see cref="AttemptTag"/>).</summary>
    public const byte OfAttemptTags = 9;

    /// <summary>The oldest format whose readers can resume a subscription with over 10,000 parked lanes.</summary>
    public const byte OfManyParkedLanes = 9;

    /// <summary>The oldest format whose readers know that a table's rows may be on some of the members.</summary>
    public const byte OfPlacement = 5;

    /// <summary>The oldest format whose readers know that a member's placement may mark its disk as full.</summary>
    public const byte OfFullDisks = 6;

    /// <summary>
    /// The oldest format whose readers know merged rows with branches, in which each concurrent write keeps its own
    /// state of the row.
    /// </summary>
    public const byte OfBranches = 5;

    /// <summary>
    /// The oldest format whose readers know that the expiry of a row of a table without a leader can be changed.
    /// </summary>
    public const byte OfMovedExpiry = 5;

    /// <summary>The oldest format whose readers accept the announcement of a retried write without a leader.</summary>
    public const byte OfAnnouncedRetries = 6;

    /// <summary>
    /// The oldest format that has <see cref="Operation.Upload"/>, and merged columns in a table of one cluster.
    /// </summary>
    public const byte OfUploads = 5;

    /// <summary>The oldest format that has <see cref="DeviceQuota"/>, and forgets devices.</summary>
    public const byte OfDeviceQuotas = 6;

    /// <summary>
    /// The oldest format in which a patch carries the values of columns that were added after the row was written
    /// (<see cref="Operation.Patch.Missing"/>).
    /// </summary>
    public const byte OfPatchedDefaults = 5;

    /// <summary>
    /// The oldest format in which an addition ignores a value that a dropped column of the same name has left
    /// (<see cref="Operation.Add.Hides"/>).
    /// </summary>
    public const byte OfHiddenSummands = 6;

    /// <summary>The oldest format that has <see cref="Operation.Add.TtlMs"/>.</summary>
    public const byte OfExpiringCounters = 7;

    /// <summary>The oldest format that has <see cref="Operation.Rewrite.TtlMs"/>.</summary>
    public const byte OfTouchedRows = 7;

    /// <summary>The oldest format that saves the remaining times of leases.</summary>
    public const byte OfLeaseCheckpoints = 8;

    /// <summary>The oldest format whose readers know that a table was ensured, and how its columns went.</summary>
    public const byte OfEnsuredTables = 8;

    /// <summary>
    /// The oldest format whose conditions, patches and additions work on all values as reads show them.
    /// </summary>
    public const byte OfShownValues = 8;

    /// <summary>The oldest format in which the violation of a unique index names its operation.</summary>
    public const byte OfNamedViolations = 8;

    /// <summary>The oldest format whose readers accept a plain date in a subscription's filter.</summary>
    public const byte OfDateFilters = 8;

    /// <summary>The oldest format whose readers know a table's default <c>ttl</c>.</summary>
    public const byte OfDefaultTtl = 5;

    /// <summary>
    /// The oldest format that stores the progress of subscriptions (<see cref="Operation.SaveProgress"/>).
    /// </summary>
    public const byte OfSubscriptions = 5;

    /// <summary>
    /// The oldest format whose readers know <see cref="SystemTables.SubscriptionInfo"/>, parked lanes in a
    /// subscription's progress, and several former secrets.
    /// </summary>
    public const byte OfSubscriptionInfo = 6;

    /// <summary>
    /// The oldest format whose readers know a subscription's <c>keyColumn</c>, and filters that look into objects or
    /// take <c>null</c> for text.
    /// </summary>
    public const byte OfSubscriptionOptions = 7;

    /// <summary>The oldest format that saves a subscription's progress as <see cref="ProgressPart.Delta"/>.</summary>
    public const byte OfProgressDeltas = 6;

    /// <summary>The oldest format that has keys longer than <see cref="FieldLimits.MaximumKeyLength"/>.</summary>
    public const byte OfLongKeys = 4;

    /// <summary>The oldest format that replays the changes of another store (<see cref="Operation.Import"/>).</summary>
    public const byte OfImports = 5;

    /// <summary>
    /// The oldest format whose readers know a backup's compressed pieces, and the time at which it had read the tables
    /// without a leader.
    /// </summary>
    public const byte OfNewBackupParts = 7;

    /// <summary>
    /// The oldest entry format whose readers can all open the newest format (3) of the row store on disk.
    /// </summary>
    public const byte OfNewestStore = 4;
}
