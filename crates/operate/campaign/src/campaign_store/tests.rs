use super::*;

#[test]
fn a_copy_of_its_descriptor_does_not_keep_a_dropped_lock() {
    let dir = tempfile::tempdir().unwrap();
    let campaigns = CampaignStore::open(Arc::new(Store::open(dir.path()).unwrap())).unwrap();
    let lock = campaigns.lock().unwrap().unwrap();
    let _inherited = lock.file.try_clone().unwrap();
    drop(lock);
    assert!(campaigns.lock().unwrap().is_some());
}
