namespace RaftCluster.StateMachine;

/// <summary>
/// Tells which features may be used at a state version, which is the newest entry format that all members are known to
/// read. During a rolling upgrade a caller checks, for example, <c>Writable.At(version).Branches</c>, and uses the
/// older way to write while that is false. Each property is described at its constant in <see cref="EntryFormats"/>.
/// </summary>
public readonly struct Writable
{
    private readonly int _version;

    private Writable(int stateVersion) => _version = stateVersion;

    public bool AnnouncedRetries => _version >= EntryFormats.OfAnnouncedRetries;
    public bool BlockedHomes => _version >= EntryFormats.OfBlockedHomes;
    public bool BoundedPatches => _version >= EntryFormats.OfBoundedPatches;
    public bool Branches => _version >= EntryFormats.OfBranches;
    public bool DeviceQuotas => _version >= EntryFormats.OfDeviceQuotas;
    public bool DroppedNames => _version >= EntryFormats.OfDroppedNames;
    public bool EnsuredTables => _version >= EntryFormats.OfEnsuredTables;
    public bool Failovers => _version >= EntryFormats.OfFailovers;
    public bool FinishedRanges => _version >= EntryFormats.OfFinishedRanges;
    public bool FormerWeights => _version >= EntryFormats.OfFormerWeights;
    public bool FullDisks => _version >= EntryFormats.OfFullDisks;
    public bool Handovers => _version >= EntryFormats.OfHandovers;
    public bool HiddenSummands => _version >= EntryFormats.OfHiddenSummands;
    public bool IdOffset => _version >= EntryFormats.OfIdOffset;
    public bool ImplicitRoles => _version >= EntryFormats.OfImplicitRoles;
    public bool LargeParts => _version >= EntryFormats.OfLargeParts;
    public bool Leaderless => _version >= EntryFormats.OfLeaderless;
    public bool ManyParkedLanes => _version >= EntryFormats.OfManyParkedLanes;
    public bool LeaseCheckpoints => _version >= EntryFormats.OfLeaseCheckpoints;
    public bool LeaseCreators => _version >= EntryFormats.OfLeaseCreators;
    public bool MarkedRetries => _version >= EntryFormats.OfMarkedRetries;
    public bool MovedExpiry => _version >= EntryFormats.OfMovedExpiry;
    public bool NewBackupParts => _version >= EntryFormats.OfNewBackupParts;
    public bool OffsetKeys => _version >= EntryFormats.OfOffsetKeys;
    public bool PatchedDefaults => _version >= EntryFormats.OfPatchedDefaults;
    public bool Placement => _version >= EntryFormats.OfPlacement;
    public bool ProgressDeltas => _version >= EntryFormats.OfProgressDeltas;
    public bool RaisedIds => _version >= EntryFormats.OfRaisedIds;
    public bool Receipts => _version >= EntryFormats.OfReceipts;
    public bool ReplacedFailovers => _version >= EntryFormats.OfReplacedFailovers;
    public bool ShownValues => _version >= EntryFormats.OfShownValues;
    public bool SortedBuilds => _version >= EntryFormats.OfSortedBuilds;
    public bool SpareOrigin => _version >= EntryFormats.OfSpareOrigin;
    public bool Standings => _version >= EntryFormats.OfStandings;
    public bool SubscriptionInfo => _version >= EntryFormats.OfSubscriptionInfo;
    public bool TakenTurns => _version >= EntryFormats.OfTakenTurns;

    public static Writable At(int stateVersion) => new(stateVersion);
}
