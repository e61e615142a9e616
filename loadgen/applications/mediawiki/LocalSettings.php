<?php
$wgSitename = 'Wiki';
$wgServer = 'http://localhost:8080';
$wgScriptPath = '';
$wgSecretKey = 'an example key, which is only fit for tests';

$wgDBserver = 'db';
$wgDBname = 'wiki';
$wgDBuser = 'wiki';
$wgDBpassword = getenv('DB_PASSWORD');

$wgMainCacheType = CACHE_ACCEL;
$wgSessionCacheType = CACHE_DB;
$wgCacheDirectory = '/var/cache/mediawiki';
$wgEnableEmail = false;
$wgRateLimits = [];    // All of the load comes from one address.

wfLoadSkin('Vector');
